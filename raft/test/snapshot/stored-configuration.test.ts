import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { applyMany, startWithLeader } from '../../../dev/fixtures/behavior.ts';
import { backupMeta, ListFSM, TestCluster } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Configuration } from '../../configuration.ts';
import { decodeConfiguration } from '../../configuration-codec.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { RECOVERY, writeRecord } from '../../ports/stable.ts';
import { recoverCluster } from '../../recover-cluster.ts';

const listOf = ({ servers }: Configuration) => `members ${servers.map(({ id }) => id)}`;

class StoringFSM extends ListFSM {
  storeConfiguration(_index: number, configuration: Configuration): void {
    this.applied.push(listOf(configuration));
  }
}

class BatchingFSM extends ListFSM {
  applyBatch(logs: readonly Log[]): unknown[] {
    return logs.map((log) =>
      log.type === LogType.LogCommand
        ? this.apply(log)
        : this.applied.push(listOf(decodeConfiguration(log.data ?? new Uint8Array()))),
    );
  }
}

const BACKUP = utf8('["members old"]');
const backup = () => [backupMeta(BACKUP.length), Readable.from([BACKUP])] as const;

describe.each([StoringFSM, BatchingFSM])('a %o', (FSM) => {
  async function startThree() {
    const nodes = new TestCluster();
    const all = [1, 2, 3].map(() => nodes.add({ fsm: new FSM() }));
    const members = (count: number) =>
      new Configuration(all.slice(0, count).map(({ id, address }) => ({ id, address })));
    nodes.connect();
    for (const node of all)
      await nodes.time.result((await node.start()).bootstrapCluster(members(3)));
    const leader = await nodes.leader();
    await applyMany(nodes, leader, 1);
    await nodes.time.until(() => all.every(({ applied }) => applied.at(-1) === '0'));
    return { nodes, time: nodes.time, all, leader, members };
  }

  it('receives the members after a restore, before any command', async () => {
    const { nodes, time, all, leader, members } = await startThree();
    const restoring = leader.raft.restore(...backup());
    await time.until(() => leader.applied[0] === 'members old');
    const applying = leader.raft.apply(utf8('x'));
    await time.result(restoring);
    await time.result(applying);
    await time.until(() => all.every(({ applied }) => applied.at(-1) === 'x'));
    for (const { applied } of all)
      expect(applied).toEqual(['members old', listOf(members(3)), 'x']);
    await nodes.close();
  });

  it.each([1, 2])('receives the members after a recovery of %i servers', async (count) => {
    const { nodes, time, all, members } = await startThree();
    for (const node of all) await time.result(node.stop());
    const survivors = all.slice(0, count);
    // The number of attempts must not show in the state.
    for (const node of [...survivors, ...survivors.slice(0, 1)]) {
      node.prepareRestart(new FSM());
      const { config, store, snaps, transport } = node;
      await time.result(
        recoverCluster(config, new FSM(), store, store, snaps, transport, members(count)),
      );
    }
    nodes.connect();
    for (const node of survivors) await time.result(node.start());
    await time.result((await nodes.leader(survivors)).raft.apply(utf8('x')));
    await time.until(() => survivors.every(({ applied }) => applied.at(-1) === 'x'));
    for (const { applied } of survivors)
      expect(applied).toEqual(['0', listOf(members(count)), 'x']);
    await nodes.close();
  });

  // A restore into a directory also ends with this request.
  it('receives the members once after a recovery at startup', async () => {
    const { nodes, time, all, leader, members } = await startThree();
    for (const node of all) await time.result(node.stop());
    await writeRecord(leader.store, RECOVERY, { clusterID: 'f'.repeat(16), hasBegun: false });
    leader.prepareRestart(new FSM());
    await time.result(leader.start());
    await time.result((await nodes.leader([leader])).raft.apply(utf8('x')));
    expect(leader.applied).toEqual([listOf(members(3)), '0', `members ${leader.id}`, 'x']);
    await nodes.close();
  });

  it.each([
    ['while the restored snapshot is the latest', false],
    ['after a later snapshot', true],
  ])('receives the members once from a later leader %s', async (_, takesSnapshot) => {
    // Like a Go leader, one with this FSM appends no configuration after a restore.
    const { nodes, time, leader } = await startWithLeader(1, { fsm: new ListFSM() });
    await time.result(leader.raft.restore(...backup()));
    await time.result(leader.raft.apply(utf8('x')));
    if (takesSnapshot) await time.result(leader.raft.snapshot());
    for (const command of ['y', 'z']) {
      await time.result(leader.stop());
      leader.prepareRestart(new FSM());
      await time.result(leader.start());
      await time.result((await nodes.leader()).raft.apply(utf8(command)));
    }
    expect(leader.applied).toEqual(['members old', 'x', `members ${leader.id}`, 'y', 'z']);
    await nodes.close();
  });

  it('receives nothing after an ordinary election', async () => {
    const { nodes, time, all, leader, members } = await startThree();
    await time.result(leader.stop());
    const next = await nodes.leader(all.filter((node) => node !== leader));
    await time.result(next.raft.apply(utf8('x')));
    expect(next.applied).toEqual([listOf(members(3)), '0', 'x']);
    await nodes.close();
  });
});

it('appends no configuration for another FSM, which would delay its next snapshot', async () => {
  const { nodes, time, raft } = await startWithLeader(1);
  await time.result(raft.restore(...backup()));
  expect(await time.error(raft.snapshot())).toBeNull();
  await nodes.close();
});
