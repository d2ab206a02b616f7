/**
 * One of the three servers that replicate the list and accept browser connections. `main.ts` starts
 * it with its ID, the web server's port and a data directory.
 */
import { createServer } from 'node:http';
import { join } from 'node:path';
import { startReplica } from 'quorate/replica';
import { newTCPStreamLayer } from 'quorate/transport';
import { newMessageStreamLayer } from 'quorate/transport/message';
import { WebSocketServer } from 'ws';
import { MAX_CONNECTIONS } from '../http-guard.ts';
import { newList } from './list.ts';
import { replicaPort, SERVERS, socketPort } from './ports.ts';

const [id = '', port = '8010', directory = 'data'] = process.argv.slice(2);
const firstPort = Number(port);
const addressOf = (name: string) => `127.0.0.1:${replicaPort(name, firstPort)}`;

// Servers reach each other over TCP, and reach browsers over the WebSockets the browsers opened.
const stream = newMessageStreamLayer({ fallback: await newTCPStreamLayer(addressOf(id), null) });
const replica = await startReplica({
  cluster: 'list',
  id,
  peers: Object.fromEntries(SERVERS.map((name) => [name, addressOf(name)])),
  stream,
  data: join(directory, id),
  machine: newList(),
});

// A connected browser has full read and write access, so accept only our own origin.
const origins = [`http://localhost:${firstPort}`, `http://127.0.0.1:${firstPort}`];
const server = createServer((_request, response) => response.writeHead(426).end());
server.maxConnections = MAX_CONNECTIONS;
const sockets = new WebSocketServer({
  server: server.listen(socketPort(id, firstPort), '127.0.0.1'),
  autoPong: false, // browsers do not ping, and unread pongs could exhaust memory
  maxPayload: 65_536, // the largest message a browser replica sends
  verifyClient: ({ origin }: { readonly origin: string }) => origins.includes(origin),
});
sockets.on('connection', (socket) => stream.connect(socket));

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => replica.close());
const error = await replica.stopped;
process.exit(error === null ? 0 : 1);
