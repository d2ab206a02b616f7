import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { voters } from '../../../dev/fixtures/core.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { setUp } from '../../../dev/fixtures/startup.ts';
import {
  bootstrapCluster,
  Configuration,
  defaultConfig,
  newRaft,
  RaftState,
  ServerSuffrage,
} from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { newInmemTransport, newTCPTransport } from '../../../transport/index.ts';
import { typed, typedFSM } from '../../../typed.ts';
import { encodeConfiguration } from '../../configuration-codec.ts';
import { InstallSnapshotRequest } from '../../ports/messages.ts';

const SHORT_TIMEOUT_MS = 100;

function timeoutsOf(ms: number) {
  return { heartbeatTimeout: ms, electionTimeout: ms };
}

/** Starts a single-node summing service over TCP. It campaigns only during `becomeLeader`. */
async function startService(directory: string) {
  let sum = 0;
  const machine = typedFSM({
    apply: (number: number) => {
      sum += number;
      return sum;
    },
    snapshot: () => [sum],
    restore: async (items: AsyncIterable<number>) => {
      sum = 0;
      for await (const item of items) sum += item;
    },
  });
  const trans = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS, silentLogger);
  const errors: string[] = [];
  const logger = { ...silentLogger, error: (_: object, line: string) => void errors.push(line) };
  const timeouts = { ...timeoutsOf(GENEROUS_MS), leaderLeaseTimeout: SHORT_TIMEOUT_MS };
  const conf = { ...defaultConfig(), ...timeouts, localID: 'a', logger };
  const store = newInmemStore();
  const snaps = await newFileSnapshotStore(directory, 1);
  const address = trans.localAddr();
  const alone = new Configuration([{ suffrage: ServerSuffrage.Voter, id: 'a', address }]);
  await bootstrapCluster(conf, store, store, snaps, trans, alone);
  const raft = await newRaft(conf, machine, store, store, snaps, trans);
  const becomeLeader = async () => {
    raft.reloadConfig({ ...raft.reloadableConfig(), ...timeoutsOf(SHORT_TIMEOUT_MS) });
    for await (const isLeader of raft.leaderCh()) if (isLeader) break;
    raft.reloadConfig({ ...raft.reloadableConfig(), ...timeoutsOf(GENEROUS_MS) });
  };
  return { raft, machine, snaps, address, alone, errors, leads: becomeLeader, sum: () => sum };
}

it('rejects a user restore of a malformed snapshot without changing state', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const service = await startService(directory);
  await using raft = service.raft;
  const { machine, alone } = service;
  await service.leads();
  await typed(raft, machine).apply(5);
  const state = utf8('not what this service writes');
  async function* data() {
    yield state;
  }
  const known = { version: 1, id: 'from outside', index: 1, term: 1, peers: null } as const;
  const configured = { configuration: alone, configurationIndex: 1, size: state.length };
  const restore = raft.restore({ ...known, ...configured }, data());
  await expect(restore).rejects.toMatchObject({ code: 'ERR_FSM_RESTORE' });
  expect([raft.fatal, service.sum()]).toEqual([null, 5]);
  expect(await service.snaps.list()).toEqual([]);
  expect(await typed(raft, machine).apply(1)).toBe(6);
});

it('rejects a malformed snapshot from a non-member without stopping the node', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  await using nonMember = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS, silentLogger);
  const service = await startService(directory);
  await using raft = service.raft;
  const { machine, address, alone, errors } = service;
  await service.leads();
  await typed(raft, machine).apply(5);
  await raft.snapshot();
  await typed(raft, machine).apply(2);
  const before = await service.snaps.list();
  const state = utf8('not what this service writes');
  const request = new InstallSnapshotRequest({
    rpcHeader: { protocolVersion: 3, id: null, addr: null },
    snapshotVersion: 1,
    term: 1000,
    leader: utf8(nonMember.localAddr()),
    lastLogIndex: 1_000_000,
    lastLogTerm: 1000,
    configuration: encodeConfiguration(alone),
    configurationIndex: 1,
    size: state.length,
  });
  async function* data() {
    yield state;
  }
  await expect(nonMember.installSnapshot('a', address, request, data())).rejects.toThrow(
    /the state machine of server "a" cannot restore the snapshot of server/,
  );
  expect(errors).toContain('failed to restore snapshot');
  expect([raft.fatal, raft.state()]).toEqual([null, RaftState.Follower]);
  expect(await service.snaps.list()).toEqual(before);
  await service.leads();
  expect(await typed(raft, machine).apply(1)).toBe(8);
});

it('refuses to start if the metadata of a required snapshot is corrupt', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const [, trans] = newInmemTransport('a');
  const snaps = await newFileSnapshotStore(directory, 2, silentLogger);
  let newest = '';
  for (const index of [5, 10]) {
    const sink = await snaps.create(1, index, 2, voters('a'), 1, trans);
    await sink.write(utf8('[]'));
    await sink.close();
    newest = sink.id();
  }
  expect((await setUp({ term: 2, snaps }).read()).snapshotIndex).toBe(10);
  await writeFile(join(directory, 'snapshots', newest, 'meta.json'), '{');
  await expect(setUp({ term: 2, snaps }).read()).rejects.toMatchObject({
    code: 'ERR_STATE_CORRUPT',
    message:
      `snapshot ${newest} cannot be read, the previous snapshot ends at 5, and the log does not ` +
      'have entry 10 of term 2: restore the snapshot files, or replace this server',
  });
});
