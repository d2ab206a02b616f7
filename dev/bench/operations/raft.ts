/** The operations of stores and servers. `dev/interop/go/peer/operations.go` mirrors them. */
import { bootstrapCluster, newLog, type Raft } from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemTransport } from '../../../transport/index.ts';
import { openStore, parseStoreName } from '../../processes/peer/stores.ts';
import { awaitLeadership, Counter, configOf, LEADER, startLeader, startServer } from './servers.ts';
import { type Task, timed, timedCalls } from './task.ts';

/** The first entry is the configuration. */
const FIRST_COMMAND = 2;
const FILL_BATCH = 64;
/** Multiples of this prime visit the entries in a scattered order. */
const SCATTER = 2_654_435_761;

export async function fill(task: Task): Promise<object> {
  const store = await openStore(parseStoreName(task.store), task.data);
  const servers = [{ id: LEADER, address: task.address }];
  const [snapshots, [, transport]] = [newInmemSnapshotStore(), newInmemTransport()];
  await bootstrapCluster(configOf(LEADER, 1000), store, store, snapshots, transport, { servers });
  const data = Buffer.alloc(task.entryBytes ?? 0, 'x');
  for (let at = 0; at < task.count; at += FILL_BATCH) {
    const length = Math.min(FILL_BATCH, task.count - at);
    await store.storeLogs(
      Array.from({ length }, (_, i) => newLog({ index: FIRST_COMMAND + at + i, term: 1, data })),
    );
  }
  await store.close();
  return {};
}

async function readLogs(task: Task, offsetOf: (call: number) => number): Promise<object> {
  const store = await openStore(parseStoreName(task.store), task.data);
  let sum = 0;
  const cost = await timedCalls(task, async (call) => {
    const { index, data } = await store.getLog(FIRST_COMMAND + (offsetOf(call) % task.count));
    sum += index + (data?.length ?? 0);
  });
  return { ...cost, work: `checksum ${sum}` };
}

export const getLog = (task: Task) => readLogs(task, (call) => call);

export const getRandomLog = (task: Task) =>
  readLogs(task, (call) => Math.imul(call, SCATTER) >>> 0);

export async function replay(task: Task): Promise<object> {
  const fsm = new Counter(task.count);
  // The first store of a process loads modules, which is part of starting the process.
  await (await openStore(parseStoreName(task.store), task.scratch)).close();
  return { ...(await timed(() => startLeader(task, fsm))), work: fsm.work };
}

/** Times an empty server from the call that adds it until its state machine has caught up. */
async function timeJoin(task: Task, leader: Raft): Promise<object> {
  const fsm = new Counter(task.count);
  const { id, address } = await startServer(task, configOf('b', 1000), fsm);
  const cost = await timed(() => Promise.all([leader.addNonvoter(id, address), fsm.done]));
  await leader.removeServer(id);
  return { ...cost, work: fsm.work };
}

export async function catchUp(task: Task): Promise<object> {
  return timeJoin(task, (await startLeader(task, new Counter(task.count))).raft);
}

/** Starts a leader whose snapshot has replaced its log. */
export async function startWithSnapshot(task: Task, fsm: Counter) {
  const server = await startLeader(task, fsm);
  await server.raft.apply(Uint8Array.of(0));
  const snapshot = server.raft.snapshot();
  await snapshot;
  return { ...server, openSnapshot: () => snapshot.open() };
}

export async function installSnapshot(task: Task): Promise<object> {
  return timeJoin(task, (await startWithSnapshot(task, new Counter(task.count))).raft);
}

export async function restoreSnapshot(task: Task): Promise<object> {
  const fsm = new Counter(task.count);
  const { raft, openSnapshot } = await startWithSnapshot(task, fsm);
  const cost = await timed(async () => {
    const { meta, reader } = await openSnapshot();
    await raft.restore(meta, reader);
  });
  return { ...cost, work: fsm.work };
}

async function callLeader(task: Task, call: (raft: Raft) => unknown): Promise<object> {
  const start = (id: string, timeoutMs: number) =>
    startServer(task, configOf(id, timeoutMs), new Counter(0), true);
  const leader = await start(LEADER, 500);
  const servers = [{ id: leader.id, address: leader.address }];
  while (servers.length < task.count) {
    const { id, address } = await start(`follower${servers.length}`, 5000);
    servers.push({ id, address });
  }
  const { raft } = leader;
  await raft.bootstrapCluster({ servers });
  await awaitLeadership(raft);
  const cost = await timedCalls(task, () => call(raft));
  return { ...cost, work: `${task.calls} calls, last index ${raft.lastIndex()}` };
}

export const barrier = (task: Task) => callLeader(task, (raft) => raft.barrier());

export const verifyLeader = (task: Task) => callLeader(task, (raft) => raft.verifyLeader());

export const readIndex = (task: Task) => callLeader(task, (raft) => raft.readIndex());
