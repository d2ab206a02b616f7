import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const LIMIT_MS = 60_000;

/**
 * Runs three nodes over TCP and on disk, then shuts them down with every kind of request in flight.
 * Prints the remaining active resources, and never calls `process.exit`.
 */
const PROGRAM = `
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bootstrapCluster, Channel, Configuration, defaultConfig, newRaft } from 'quorate';
import { AppendEntriesRequest, TimeoutNowRequest } from 'quorate';
import { newObserver } from 'quorate/observer';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newWALStore } from 'quorate/store/wal';
import { MockFSM } from 'quorate/testing';
import { newTCPTransport } from 'quorate/transport';

const idle = process.getActiveResourcesInfo().sort();
const unhandled = [];
process.on('unhandledRejection', (reason) => unhandled.push(String(reason)));
const home = await mkdtemp(join(tmpdir(), 'quorate-end-'));
const quiet = { write() {} };
const parts = [];
for (const id of ['a', 'b', 'c']) {
  const trans = await newTCPTransport('127.0.0.1:0', null, 2, 30_000, quiet);
  const store = await newWALStore({ path: join(home, id, 'raft') });
  const snaps = await newFileSnapshotStore(join(home, id), 2, quiet);
  parts.push({ id, trans, store, snaps });
}
const servers = parts.map(({ id, trans }) => ({ suffrage: 0, id, address: trans.localAddr() }));
// Long timeouts keep the leader from losing its lease if the machine stalls.
const timeouts = { heartbeatTimeout: 30_000, electionTimeout: 30_000, leaderLeaseTimeout: 30_000 };
const nodes = [];
for (const { id, trans, store, snaps } of parts) {
  const config = { ...defaultConfig(), ...timeouts, localID: id, logOutput: quiet };
  await bootstrapCluster(config, store, store, snaps, trans, new Configuration(servers));
  const raft = await newRaft(config, new MockFSM(), store, store, snaps, trans);
  raft.registerObserver(newObserver(new Channel(1000), false, null));
  nodes.push(raft);
}
// A follower campaigns immediately when its leader sends TimeoutNow.
const [leader] = nodes;
const bytesOf = (text) => new TextEncoder().encode(text);
const rpcHeader = { protocolVersion: 3, id: bytesOf('b'), addr: bytesOf(servers[1].address) };
const { address } = servers[0];
await parts[1].trans.appendEntries('a', address, new AppendEntriesRequest({ rpcHeader, term: 1 }));
await parts[1].trans.timeoutNow('a', address, new TimeoutNowRequest({ rpcHeader }));
for await (const leads of leader.leaderCh()) if (leads) break;
for (let i = 0; i < 100; i += 1) await leader.apply(new Uint8Array(100));
await leader.snapshot();
const busy = process.getActiveResourcesInfo().sort();

const asked = [
  ...Array.from({ length: 50 }, () => leader.apply(new Uint8Array(100), 60_000)),
  leader.barrier(60_000),
  leader.verifyLeader(),
  leader.readIndex(60_000),
  leader.snapshot(),
  leader.addNonvoter('d', '127.0.0.1:1', 0, 60_000),
  leader.leadershipTransfer(),
  ...nodes.map((raft) => raft.barrier(60_000)),
];
const answers = Promise.all(asked.map((future) => future.error()));
await Promise.all(nodes.map((raft) => raft.shutdown()));
const settled = (await answers).length;
const late = [nodes[0].apply(new Uint8Array(1)), nodes[0].barrier(), nodes[0].verifyLeader(),
  nodes[0].snapshot(), nodes[0].removeServer('b')];
for (const future of late) await future.error();
for (const { store } of parts) await store.close();
await rm(home, { recursive: true });
await new Promise((resolve) => setImmediate(resolve));
const left = process.getActiveResourcesInfo().sort();
process.on('exit', () => {
  const { length } = asked;
  process.stdout.write(JSON.stringify({ idle, busy, left, settled, asked: length, unhandled }));
});
`;

it('leaks no handles, timers or promises on shutdown', async () => {
  expect(existsSync('dist/bundle/index.js'), '`npm test` builds first').toBe(true);
  const args = ['--input-type=module', '--eval', PROGRAM];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: LIMIT_MS });
  const { idle, busy, left, settled, asked, unhandled } = JSON.parse(stdout);
  // Proves that the next check is not vacuous: sockets, servers and timers were active.
  expect(busy).toEqual(expect.arrayContaining(['TCPServerWrap', 'TCPSocketWrap', 'Timeout']));
  expect(left.filter((resource: string) => !idle.includes(resource))).toEqual([]);
  expect(settled).toBe(asked);
  expect(unhandled).toEqual([]);
});
