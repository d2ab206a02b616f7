/**
 * One of three servers, which have the list and accept pages. `main.ts` starts them. The arguments
 * are its name, the port of the page, and a directory.
 */
import { join } from 'node:path';
import { startReplica } from 'quorate/replica';
import { newTCPStreamLayer } from 'quorate/transport';
import { newMessageStreamLayer } from 'quorate/transport/message';
import { WebSocketServer } from 'ws';
import { limitedServer } from '../http-guard.ts';
import { newList } from './list.ts';
import { replicaPort, SERVERS, socketPort } from './ports.ts';

const [id = '', port = '8010', directory = 'data'] = process.argv.slice(2);
const firstPort = Number(port);
const addressOf = (name: string) => `127.0.0.1:${replicaPort(name, firstPort)}`;

// The servers call each other over TCP, and the pages over the WebSockets that these have opened.
const stream = newMessageStreamLayer({ others: await newTCPStreamLayer(addressOf(id), null) });
const replica = await startReplica({
  cluster: 'list',
  id,
  peers: Object.fromEntries(SERVERS.map((name) => [name, addressOf(name)])),
  stream,
  data: join(directory, id),
  machine: newList(),
});

// A page that can connect can read and change everything, so only our own may.
const origins = [`http://localhost:${firstPort}`, `http://127.0.0.1:${firstPort}`];
const server = limitedServer((_request, response) => response.writeHead(426).end());
const sockets = new WebSocketServer({
  server: server.listen(socketPort(id, firstPort), '127.0.0.1'),
  autoPong: false, // pages send no pings, and pongs that nobody reads would fill the memory
  maxPayload: 65_536, // pages send no larger messages
  verifyClient: ({ origin }: { readonly origin: string }) => origins.includes(origin),
});
sockets.on('connection', (socket) => stream.connect(socket));

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => replica.close());
const error = await replica.stopped;
process.exit(error === null ? 0 : 1);
