import { once } from 'node:events';
import { readFileSync, watchFile } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { replicatedMap, startReplica } from 'quorate/replica';

const { HOSTNAME: id, PEERS, POD_IP, GOSSIP_KEY } = process.env; // HOSTNAME names the pod
const byPeers = () => ({
  peers: Object.fromEntries(PEERS.split(',').map((name) => [name, `${name}.cfg:7400`])),
});
const byGossip = () => ({
  address: `${POD_IP}:7400`,
  discover: {
    bind: `${POD_IP}:7946`,
    seeds: ['cfg'],
    secretKeys: [GOSSIP_KEY],
    ...(/-[012]$/.test(id) && { expect: 3 }), // exactly three may bootstrap the cluster
  },
});
const certificates = () => ({
  ca: readFileSync('/tls/ca.crt'),
  cert: readFileSync('/tls/tls.crt'),
  key: readFileSync('/tls/tls.key'),
  serverName: 'cfg.internal', // a name that all certificates have
});

const settings = replicatedMap();
const replica = await startReplica({
  id,
  cluster: 'cfg',
  ...(PEERS ? byPeers() : byGossip()),
  listen: '0.0.0.0:7400',
  tls: certificates(),
  data: '/data/cfg',
  machine: settings,
});
watchFile('/tls/tls.crt', () => {
  try {
    replica.setTLS(certificates());
  } catch (error) {
    console.error(error); // the old certificate stays in use
  }
});

function serve(host, port, answer) {
  const server = createServer((request, response) => {
    const fits = request.method !== 'PUT' || request.headers['content-length'] < 1e6;
    if (!fits || !response.socket) return request.destroy(); // too large, or pipelined
    answer(request, response).catch(({ message }) => {
      if (response.headersSent) response.destroy();
      else response.writeHead(503).end(`${message}\n`);
    });
  });
  Object.assign(server, { maxConnections: 400, timeout: 60_000 }).listen(port, host);
}

// For your clients.
serve('0.0.0.0', 8000, async (request, response) => {
  const { method, url } = request;
  if (url === '/ready') return response.writeHead(replica.ready ? 200 : 503).end();
  if (url === '/') return response.end(JSON.stringify([...settings.keys()]));
  if (method === 'PUT') await replica.apply({ set: [url, await json(request)] });
  response.end(JSON.stringify(settings.get(url) ?? null));
});

let isLeaving = false;

// For you: only `kubectl exec` reaches this port.
serve('127.0.0.1', 8001, async ({ method, url }, response) => {
  if (url === '/backup') return pipeline(await replica.backup(), response);
  const member = replica.status().members.find((one) => url === `/members/${one.id}`);
  if (method === 'DELETE' && member) {
    isLeaving ||= member.id === id;
    await replica.leave(member.address);
  }
  response.end(`${JSON.stringify(replica.status())}\n`);
});

const signals = ['SIGINT', 'SIGTERM'].map((signal) => once(process, signal));
const terminated = Promise.race(signals).then(() => replica.close());
const error = await replica.stopped;
if (isLeaving) await terminated; // Kubernetes would start it again, and it would join again
process.exit(error ? 1 : 0);
