import { createReadStream } from 'node:fs';
import { readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import {
  INITIAL_VOTERS,
  quorate,
  quorateWithInput,
  raftCluster,
  replicaCluster,
} from '../../../dev/fixtures/admin/admin-cluster.ts';
import { temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { FrameWriter } from '../../../raft/typed/item-frames.ts';
import { writeArchive } from '../../admin/archive/archive.ts';
import { readArchiveFile, writeArchiveFile } from '../../admin/archive/archive-file.ts';
import { Connection } from '../connection.ts';

let directory = '';
let file = '';
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
  file = join(directory, 'backup');
});
afterEach(() => void vi.restoreAllMocks());

const { call } = Connection.prototype;
const lost = (): Promise<never> => Promise.reject(new RaftError('ERR_CONNECTION_LOST', 'cut'));

/** Routes the CLI's `name` requests to `instead`, along with a zero-based call count. */
function intercept(
  name: string,
  instead: (send: () => Promise<unknown>, count: number, params: unknown) => Promise<unknown>,
): void {
  let count = 0;
  vi.spyOn(Connection.prototype, 'call').mockImplementation(function (this: Connection, ...args) {
    const send = () => call.apply(this, args);
    return args[1].name === name ? instead(send, count++, args[2]) : send();
  });
}

function pipeIn(path: string): void {
  vi.spyOn(process, 'stdin', 'get').mockReturnValue(Object(createReadStream(path)));
}

it('writes a backup atomically and includes all earlier writes unless --stale is set', async () => {
  const cluster = await raftCluster();
  const [leader, follower, other] = await cluster.roles();
  const { raft } = cluster.server(leader);
  const backUp = (...flags: string[]) =>
    quorate('backup', cluster.addresses[follower], file, '--yes', ...flags);
  const indexInFile = () => readArchiveFile(file, async ({ meta }) => meta.index);
  for (const letter of 'xyz') await raft.apply(utf8(letter.repeat(400_000)));
  // Until a barrier follows this change, no server can take a snapshot.
  const change = raft.addNonvoter('d', cluster.addresses.d, 0, { unchecked: true });
  await change;
  expect(await backUp()).toMatchObject({ code: 0, out: expect.stringContaining('saved 1.2 MB') });
  expect(await indexInFile()).toBeGreaterThan(change.index());
  expect((await stat(file)).mode & 0o777).toBe(0o600);
  expect((await quorate('inspect', file)).out).toMatch(/stale +no\n.*custom format\) +\? +1.2 MB/s);

  const first = await indexInFile();
  for (const cutAt of [0, 1, 2]) {
    intercept('read backup', (send, count) => (count === cutAt ? lost() : send()));
    expect(await backUp()).toMatchObject({ code: 2, err: 'cut' });
    expect([await readdir(directory), await indexInFile()]).toEqual([['backup'], first]);
  }
  intercept('read backup', async (send, count) => {
    const snapshots = join(cluster.directories[follower], 'snapshots');
    if (count > 0) return send();
    for (const name of await readdir(snapshots))
      await rm(join(snapshots, name), { recursive: true });
    expect((await backUp('--stale')).err).toMatch('busy with a backup');
    return send();
  });
  expect(await backUp()).toMatchObject({ code: 0 });

  vi.restoreAllMocks();
  expect((await quorate('backup', cluster.addresses[leader], directory)).err).toMatch('is neither');
  await cluster.stop(leader, other);
  expect(await backUp()).toMatchObject({ code: 3, err: expect.stringContaining('add --stale') });
  expect(await backUp('--stale')).toMatchObject({ code: 0, out: expect.stringMatching('STALE') });
  expect((await quorate('inspect', file)).out).toMatch(/stale +YES/);
});

it('confirms a restore, saves the old state, accepts writes during the upload and never retries', async () => {
  const warn = vi.fn();
  const logger = { ...silentLogger, warn, child: () => logger };
  const cluster = await raftCluster(() => ({ logger }));
  const [leader, follower] = await cluster.roles();
  const { raft, fsm, snapshots } = cluster.server(leader);
  let runs = 0;
  const args = () => {
    runs += 1;
    return ['restore', file, cluster.addresses[follower], '--save-to', `${file}.${runs}`];
  };
  await raft.apply(utf8('kept'));
  await quorate('backup', cluster.addresses[leader], file);
  await raft.apply(utf8('mistake'));

  expect(await quorate(...args())).toMatchObject({ code: 2 });
  expect(await quorateWithInput([false], ...args())).toMatchObject({ code: 1 });
  for (const saveTo of [file, '-', '/dev/fd/2']) {
    expect((await quorate(...args(), '-y', '--save-to', saveTo)).err).toMatch('a new file');
  }
  intercept('write upload', () => raft.apply(utf8('meanwhile')).then(lost));
  expect((await quorate(...args(), '-y')).err).toBe('Nothing was changed. The upload failed: cut');
  intercept('write upload', (send, _, params) => {
    Object(params).bytes = Object(params).bytes.map(() => 0);
    return send();
  });
  expect((await quorate(...args(), '-y')).err).toMatch(
    'does not match the size or checksum of the backup',
  );
  expect(fsm.applied).toEqual(['kept', 'mistake', 'meanwhile']);
  const names = await readdir(join(cluster.directories[leader], 'snapshots'));
  expect(names.sort()).toEqual((await snapshots.list()).map(({ id }) => id).sort());

  vi.restoreAllMocks();
  expect(await quorateWithInput([true], ...args())).toMatchObject({ code: 0 });
  for (const id of INITIAL_VOTERS) expect(cluster.server(id).fsm.applied).toEqual(['kept']);
  const caller = expect.objectContaining({ caller: expect.stringContaining('127.0.0.1') });
  expect(warn).toHaveBeenCalledWith(caller, 'restored a backup');

  file = `${file}.${runs}`;
  const sent = vi.fn((send: () => Promise<unknown>) => send().then(lost));
  intercept('restore', sent);
  expect(await quorate(...args(), '-y')).toMatchObject({ code: 4 });
  expect(sent).toHaveBeenCalledOnce();
  expect(fsm.applied).toEqual(['kept', 'mistake', 'meanwhile']);

  intercept('restore', (send) => cluster.stop(leader).then(send));
  expect(await quorate(...args(), '-y')).toMatchObject({ code: 4 });
  expect(await readdir(join(cluster.directories[leader], 'snapshots'))).not.toContainEqual(
    expect.stringMatching(/tmp$/),
  );
});

it('restores without saving the current state only with --skip-save', async () => {
  const cluster = await raftCluster();
  const leader = await cluster.leader();
  const { raft, fsm } = cluster.server(leader);
  await raft.apply(utf8('kept'));
  await quorate('backup', cluster.addresses[leader], file);
  await raft.apply(utf8('mistake'));
  fsm.snapshot = () => {
    throw new Error('the state is too large');
  };
  const restore = (...flags: string[]) =>
    quorate('restore', file, cluster.addresses[leader], '-y', ...flags);
  const saveTo = ['--save-to', `${file}.before`];
  expect((await restore(...saveTo)).err).toMatch(/^Nothing was changed.*\ndo: .* add --skip-save$/);
  expect(await restore(...saveTo, '--skip-save')).toMatchObject({ code: 2 });
  expect(fsm.applied).toEqual(['kept', 'mistake']);
  const { code, out } = await restore('--skip-save');
  expect([code, out]).toEqual([0, expect.stringContaining('The current state is NOT saved')]);
  for (const id of INITIAL_VOTERS) expect(cluster.server(id).fsm.applied).toEqual(['kept']);
});

it("requires --from-cluster for another cluster's backup unless the target is unused", async () => {
  const [old, fresh] = await Promise.all([raftCluster(), raftCluster()]);
  const { raft } = old.server(await old.leader());
  await raft.apply(utf8('old'));
  await quorate('backup', old.addresses.a, file);
  const [leader, , other] = await fresh.roles();
  await fresh.stop(other);
  const restore = (saveTo: string, ...flags: string[]) =>
    quorate('restore', file, fresh.addresses[leader], '-y', '--save-to', file + saveTo, ...flags);
  expect((await restore('1')).out).toMatch(`${other} did not report a status`);
  expect(fresh.server(leader).fsm.applied).toEqual(['old']);
  const refused = await restore('2');
  expect([refused.code, refused.err.split('add ')[1]]).toEqual([
    1,
    `--from-cluster ${raft.clusterID()}`,
  ]);
  expect(await restore('2', '--from-cluster', 'typo')).toMatchObject({ code: 1 });
  expect(await restore('2', '--from-cluster', raft.clusterID())).toMatchObject({ code: 0 });
});

it('suggests --from-cluster when the target has no cluster ID, as after a Go bootstrap', async () => {
  const cluster = await raftCluster();
  const leader = await cluster.leader();
  await cluster.server(leader).raft.apply(utf8('kept'));
  const address = cluster.addresses[leader];
  await quorate('backup', address, file);
  intercept('status', async (send) => ({ ...Object(await send()), clusterID: '' }));
  const { code, err } = await quorate('restore', file, address);
  expect([code, err]).toEqual([1, expect.stringMatching(/has data but no ID.*\ndo: .* add --/)]);
  const flag = err.split('add ')[1]?.split(' ') ?? [];
  const { out } = await quorate('restore', file, address, ...flag);
  expect(out).toContain('ALL data in this cluster (a, b, c)');
});

it('backs up replicas through a pipe and restores them only into a new cluster', async () => {
  const cluster = await replicaCluster();
  const [, follower] = await cluster.roles();
  const address = cluster.addresses[follower];
  await cluster.server('a').replica.apply({ set: ['limit', 10] });
  const chunks: Uint8Array[] = [];
  vi.spyOn(process, 'stdout', 'get').mockReturnValue(
    Object({
      once: () => {},
      write: (chunk: Uint8Array, done: () => void) => chunks.push(chunk) && done(),
    }),
  );
  expect(await quorate('backup', address, '-')).toMatchObject({ code: 0, out: '' });
  vi.restoreAllMocks();
  await writeFile(file, Buffer.concat(chunks));
  pipeIn(file);
  expect((await quorate('inspect', '-')).out).toMatch(/backup of replicas.*\(main\) +\? +\d+ B/s);
  const refused = await quorate('restore', file, address, '-y');
  expect([refused.code, refused.err]).toEqual([1, expect.stringContaining('#restore-replicas')]);

  await cluster.stop(...INITIAL_VOTERS);
  for (const id of INITIAL_VOTERS) await rm(cluster.directories[id], { recursive: true });
  pipeIn(file);
  const restored = await quorate('restore', '-', cluster.directories.a, `--tokens-above=${4e15}`);
  expect(restored.out).toMatch('once() jobs');
  await Promise.all(INITIAL_VOTERS.map((id) => cluster.start(id)));
  await cluster.server('c').replica.sync(60_000);
  expect(cluster.server('c').map.get('limit')).toBe(10);
  expect((await cluster.server('c').replica.lock('x')).token).toBe(4e15 + 1);
});

it("counts a typed state machine's items in inspect, and exits with 1 on corruption", async () => {
  const frames = new FrameWriter(msgpackCodec);
  for (const item of [1, 2, 3]) frames.add(item);
  const [state = new Uint8Array()] = frames.end();
  const names = { version: 1, id: '2-7-1700000000000', index: 7, term: 2, size: state.length };
  const meta = Object({ ...names, peers: null, configuration: { servers: [] } });
  const info = { meta, cluster: 'a\u001Bb', time: new Date(0) };
  await writeArchiveFile(file, writeArchive({ ...info, state: Readable.from([state]) }));
  const { out } = await quorate('inspect', file);
  expect(out).toMatch(/taken +2023-11-14.*\ncluster +ab \(unknown\).*\(Raft node\) +3 +20 B/s);
  await writeFile(file, (await readFile(file)).subarray(0, -9));
  expect(await quorate('inspect', file)).toMatchObject({ code: 1, out: '' });
});
