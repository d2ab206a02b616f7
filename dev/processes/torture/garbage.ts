import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Random, randomInteger } from '../../../internal/random.ts';
import type { ProcessCluster } from '../cluster/process-cluster.ts';
import { waitFor } from '../cluster/wait.ts';
import { underLoad } from '../torture/under-load.ts';
import { garbage } from './garbage-frames.ts';
import { check, nodes, numbersOf, runCheck } from './run-check.ts';

const SETTLE_LIMIT_MS = 30_000;
const IN_PARALLEL = 32;
const WARM_UP_CONNECTIONS = 300;
/** Longest time a connection is kept open when the node does not close it. */
const LINGER_MS = 50;
const MIB = 2 ** 20;
/** What a heap may differ by without anything having leaked; 10,000 connections are far more. */
const TOLERATED_MIB = 3;

/** One bad connection: sends, and hangs up in one way or another. */
async function disturb(port: number, random: Random): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()));
  // Being cut off is what is expected here.
  socket.on('error', () => {});
  socket.resume();
  const bytes = garbage(random);
  if (random.next() < 0.2) {
    const at = randomInteger(random, 0, bytes.length);
    socket.write(bytes.subarray(0, at));
    await sleep(1);
    socket.write(bytes.subarray(at));
  } else {
    socket.write(bytes);
  }
  if (random.next() < 0.5) socket.end();
  const limit = setTimeout(() => socket.destroy(), LINGER_MS);
  await closed;
  clearTimeout(limit);
}

async function disturbOften(cluster: ProcessCluster, count: number, random: Random): Promise<void> {
  const port = Number(cluster.node('n1').address.split(':')[1]);
  let left = count;
  const work = async () => {
    while (left > 0) {
      left -= 1;
      await disturb(port, random);
    }
  };
  await Promise.all(Array.from({ length: IN_PARALLEL }, work));
}

async function measure(cluster: ProcessCluster) {
  const { heapUsed, external, sockets } = await cluster.ask('n1', 'memory');
  const [heap, offHeap] = [Number(heapUsed) / MIB, Number(external) / MIB];
  const sizes = `heap ${heap.toFixed(1)} MiB, off heap ${offHeap.toFixed(1)} MiB`;
  return { heap, offHeap, sockets: Number(sockets), text: `${sizes}, ${sockets} sockets` };
}

await runCheck('garbage', async () => {
  const { rounds, seed } = numbersOf({ rounds: 10_000, seed: 1 });
  return underLoad({ specs: nodes(1), seed, clients: 1 }, async ({ cluster, clients, random }) => {
    const { term } = await cluster.ask('n1', 'state');
    await disturbOften(cluster, WARM_UP_CONNECTIONS, random);
    const before = await measure(cluster);
    console.log(`before: ${before.text}`);
    const answered = clients.answered;
    await disturbOften(cluster, rounds, random);
    const served = clients.answered - answered;
    check(served > 0, 'nothing was served meanwhile');
    const isBack = async () => {
      const now = await measure(cluster);
      check(now.sockets <= before.sockets, `sockets are still open: ${now.text}`);
      check(now.heap <= before.heap + TOLERATED_MIB, `the heap has grown: ${now.text}`);
      check(now.offHeap <= before.offHeap + TOLERATED_MIB, `memory has grown: ${now.text}`);
      return now;
    };
    const after = await waitFor('memory and sockets to be given back', isBack, SETTLE_LIMIT_MS);
    console.log(`after:  ${after.text}`);
    const { state, term: newTerm } = await cluster.ask('n1', 'state');
    check(state === 'Leader' && newTerm === term, `${state} in term ${newTerm}, led in ${term}`);
    return `${rounds} bad connections, ${served} writes and reads served meanwhile, seed ${seed}`;
  });
});
