import { readFileSync, watchFile } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { replicatedMap, startReplica } from 'quorate/replica';

// The chart sets these variables. PEERS is a JSON object that maps pod names to addresses.
const { ROLE, CLUSTER, POD_NAME, POD_IP, PEERS, DATA_DIR, TLS_SERVER_NAME } = process.env;
const peers = JSON.parse(PEERS);

const replicaOptions = { id: POD_NAME, peers, listen: '0.0.0.0:7400', data: DATA_DIR };
// With an explicit address, a worker can start even while no replica's name resolves.
const workerOptions = { join: Object.values(peers), voter: false, address: `${POD_IP}:7400` };

const readCredentials = () => ({
  ca: readFileSync('/tls/ca.crt'),
  cert: readFileSync('/tls/tls.crt'),
  key: readFileSync('/tls/tls.key'),
  serverName: TLS_SERVER_NAME,
});

const settings = replicatedMap();
const replica = await startReplica({
  ...(ROLE === 'worker' ? workerOptions : replicaOptions),
  cluster: CLUSTER,
  tls: readCredentials(),
  machine: settings,
});

function reloadCredentials() {
  try {
    replica.setTLS(readCredentials());
  } catch (error) {
    console.error(error); // The old certificate stays in use.
  }
}
// Kubernetes replaces all files of a Secret together, so watching one is enough.
watchFile('/tls/tls.crt', reloadCredentials);
reloadCredentials(); // The Secret may have changed during startup.

async function handle(request, response) {
  const { method, url } = request;
  if (!replica.ready) return response.writeHead(503).end('not ready\n');
  if (url === '/ready') return response.end();
  if (url === '/') return response.end(JSON.stringify([...settings.keys()]));
  if (method === 'PUT') await replica.apply({ set: [url, await json(request)] });
  response.end(JSON.stringify(settings.get(url) ?? null));
}

const server = createServer((request, response) => {
  const fits = request.method !== 'PUT' || request.headers['content-length'] < 1e6;
  if (!fits || !response.socket) return request.destroy(); // Too large, or pipelined.
  handle(request, response).catch(({ message }) => response.writeHead(503).end(`${message}\n`));
});
server.maxConnections = 400; // Clients must not exhaust the replica's file descriptors.
server.timeout = 60_000;
server.listen(8000, '0.0.0.0');

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => replica.close());
process.exit((await replica.stopped) ? 1 : 0);
