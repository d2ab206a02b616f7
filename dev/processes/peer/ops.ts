import { cp, stat } from 'node:fs/promises';
import path from 'node:path';
import { Configuration, serverSuffrageToString } from '../../../raft/configuration.ts';
import type { ApplyFuture, IndexFuture } from '../../../raft/future.ts';
import { raftStateToString } from '../../../raft/state.ts';
import { DATA_FILE } from '../../../store/data-files.ts';
import { bench, fill, openLoop, randomWrites, stopWrites } from './bench.ts';
import { flood } from './flood.ts';
import { calledFunctions, traceCalls, tracedCalls } from './functions.ts';
import { outcomeOf } from './lines.ts';
import { memory } from './memory.ts';
import { openSnapshots, type PeerNode } from './node.ts';
import { configOf } from './options.ts';
import type { Request } from './request.ts';

const BLOAT_STEP_BYTES = 2 ** 22;

type Op = (node: PeerNode, request: Request) => Promise<object> | object;

async function indexOf(future: IndexFuture): Promise<object> {
  await future;
  return { index: future.index() };
}

async function resultOf(future: ApplyFuture): Promise<object> {
  const response = (await future) ?? null;
  return { index: future.index(), response };
}

async function applyMany({ raft }: PeerNode, request: Request): Promise<object> {
  const { timeout } = request;
  const futures = request.commands().map((command) => raft.apply(command, timeout));
  const results = await Promise.all(futures.map((future) => outcomeOf(() => resultOf(future))));
  return { results };
}

async function get({ raft, state }: PeerNode, request: Request): Promise<object> {
  const mode = request.text('mode');
  if (mode === 'linear') await raft.barrier(request.timeout);
  if (mode === 'index') await raft.readIndex();
  return { value: state.get(request.text('key')), appliedIndex: raft.appliedIndex() };
}

async function transfer({ raft }: PeerNode, request: Request): Promise<object> {
  const server = request.text('server');
  await (server === ''
    ? raft.leadershipTransfer()
    : raft.leadershipTransferToServer(server, request.text('address')));
  return {};
}

async function snapshot({ raft, options }: PeerNode, request: Request): Promise<object> {
  const future = raft.snapshot();
  await future;
  if (request.flag('skipMeta') || options.snapshots === 'discard') return { meta: null };
  const { meta, reader } = await future.open();
  // Breaking out of the loop closes the reader.
  for await (const _ of reader) break;
  const { id, index, term, size } = meta;
  return { meta: { id, index, term, size } };
}

async function restore({ raft }: PeerNode, request: Request): Promise<object> {
  const directory = request.text('path');
  if (directory === '') throw new Error('path is required');
  const snapshots = await openSnapshots('file', path.resolve(directory, '../..'), null);
  const { meta, reader } = await snapshots.open(path.basename(directory));
  await raft.restore(meta, reader, request.timeout);
  return {};
}

function reload({ raft, options }: PeerNode, request: Request): object {
  const { trailingLogs, snapshotInterval, snapshotThreshold, heartbeatTimeout, electionTimeout } =
    configOf({ ...raft.reloadableConfig(), ...request.object('config') }, options.id);
  raft.reloadConfig({
    trailingLogs,
    snapshotInterval,
    snapshotThreshold,
    heartbeatTimeout,
    electionTimeout,
  });
  return {};
}

function setDisk({ disk, options }: PeerNode, request: Request): object {
  if (!options.faultyDisk) throw new Error('the peer was started without --faulty-disk');
  disk.set(request.text('mode'), request.number('delayMs'));
  return {};
}

/** Grows an LMDB file to `bytes` and frees the new pages, as a burst of writes and a snapshot do. */
async function bloat({ store, options }: PeerNode, request: Request): Promise<object> {
  const keys: Buffer[] = [];
  while ((await stat(path.join(options.data, 'raft', DATA_FILE))).size < request.number('bytes')) {
    const key = Buffer.from(`bloat ${keys.length}`);
    keys.push(key);
    await store.set(key, new Uint8Array(BLOAT_STEP_BYTES));
  }
  for (const key of keys) await store.set(key, new Uint8Array());
  return {};
}

/** Copies the live data directory, as an in-process backup script would. */
async function copyData({ options }: PeerNode, request: Request): Promise<object> {
  const copy = (name: string): Promise<void> =>
    cp(path.join(options.data, name), path.join(request.text('path'), name), { recursive: true });
  await copy('raft');
  // Ignore snapshots that are deleted during the copy.
  await copy('snapshots').catch(() => {});
  return {};
}

function configuration({ raft }: PeerNode): object {
  const future = raft.getConfiguration();
  const servers = future.configuration().servers.map(({ id, address, suffrage }) => ({
    id,
    address,
    suffrage: serverSuffrageToString(suffrage),
  }));
  return { servers, index: future.index() };
}

function describe({ raft }: PeerNode): object {
  const { id: leaderId, address: leaderAddress } = raft.leaderWithID();
  const stats = raft.stats();
  const { last_snapshot_index: lastSnapshotIndex } = stats;
  return {
    state: raftStateToString(raft.state()),
    term: raft.currentTerm(),
    leaderId,
    leaderAddress,
    lastIndex: raft.lastIndex(),
    commitIndex: raft.commitIndex(),
    appliedIndex: raft.appliedIndex(),
    lastSnapshotIndex: Number(lastSnapshotIndex),
    stats,
  };
}

/** The request handlers. `shutdown` is handled in main.ts. */
export const ops: ReadonlyMap<string, Op> = new Map<string, Op>([
  [
    'bootstrap',
    async ({ raft }, request) => {
      await raft.bootstrapCluster(new Configuration(request.servers()));
      return {};
    },
  ],
  ['apply', ({ raft }, request) => resultOf(raft.apply(request.command(), request.timeout))],
  ['applyMany', applyMany],
  [
    'barrier',
    async ({ raft }, request) => {
      await raft.barrier(request.timeout);
      return {};
    },
  ],
  [
    'verifyLeader',
    async ({ raft }) => {
      await raft.verifyLeader();
      return {};
    },
  ],
  ['get', get],
  ['addVoter', ({ raft }, request) => indexOf(raft.addVoter(...addServerArgs(request)))],
  ['addNonvoter', ({ raft }, request) => indexOf(raft.addNonvoter(...addServerArgs(request)))],
  ['demoteVoter', ({ raft }, request) => indexOf(raft.demoteVoter(...serverArgs(request)))],
  ['removeServer', ({ raft }, request) => indexOf(raft.removeServer(...serverArgs(request)))],
  ['transfer', transfer],
  ['snapshot', snapshot],
  ['restore', restore],
  ['reload', reload],
  ['configuration', configuration],
  ['state', describe],
  ['fsm', (node) => node.describeState()],
  ['dump', ({ state }) => ({ data: state.dump() })],
  ['bench', bench],
  ['flood', flood],
  ['openLoop', openLoop],
  ['randomWrites', randomWrites],
  ['stopWrites', stopWrites],
  ['fill', fill],
  ['disk', setDisk],
  ['bloat', bloat],
  ['copyData', copyData],
  ['memory', memory],
  ['traceCalls', (_, request) => traceCalls(request)],
  ['calls', tracedCalls],
  ['covered', calledFunctions],
]);

function addServerArgs(request: Request): [string, string, number, number] {
  const [id, prevIndex, timeout] = serverArgs(request);
  return [id, request.text('address'), prevIndex, timeout];
}

function serverArgs(request: Request): [string, number, number] {
  return [request.text('server'), request.number('prevIndex'), request.timeout];
}
