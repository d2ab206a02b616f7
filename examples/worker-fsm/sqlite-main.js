// Runs a single server. First run ../worker-snapshots/bootstrap.js, from the same working directory.
import { newInmemTransport } from 'quorate/transport';
import { startNode } from './sqlite-node.js';

const [, transport] = newInmemTransport('a');
const node = await startNode('a', 'data', transport);
node.raft.stopped.then((error) => {
  if (error) throw error; // exits, so that your supervisor restarts the server
});
for await (const isLeader of node.raft.leaderCh()) {
  if (isLeader) break;
}

await node.execute('CREATE TABLE IF NOT EXISTS orders (item TEXT, quantity INTEGER)');
await node.raft.snapshot();
await node.execute('INSERT INTO orders VALUES (?, ?)', 'apples', 5);
const [{ total }] = await node.query('SELECT sum(quantity) AS total FROM orders');
console.log(total); // 5 on the first run, 10 on the second
await node.close();
