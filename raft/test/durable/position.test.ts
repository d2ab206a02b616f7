import { describe, expect, it } from 'vitest';
import { standaloneTransport } from '../../../dev/fixtures/behavior.ts';
import { delay, startServers } from '../../../dev/fixtures/durable/servers.ts';
import { Gate } from '../../../dev/fixtures/runtime.ts';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { encodeConfiguration } from '../../configuration-codec.ts';
import { InstallSnapshotRequest } from '../../ports/messages.ts';

const databaseError = (text: string) => ({
  code: text.includes('deleted') ? 'ERR_STATE_CORRUPT' : 'ERR_DATABASE_MISMATCH',
  message: expect.stringMatching(new RegExp(`${text}.*quorate reset`)),
});

describe('storing the position atomically with the data', () => {
  it.each([0, 1, 2])(
    'replays only lost commands on restart when %i of 2 survived',
    async (kept) => {
      const { servers, leader } = await startServers(1);
      leader.crash(kept);
      await leader.restart();
      await servers.expectAppliedExactlyOnce();
      expect(leader.count('stage')).toBe(0);
    },
  );

  it('stops the node at the first command if the FSM does not store the position', async () => {
    const { servers, leader } = await startServers(1);
    const { position } = leader.database;
    leader.newFSM = (database) => ({ ...database.fsm(), position: () => position });
    await leader.restart();
    await expect(servers.write(await servers.leader())).rejects.toThrow();
    expect(leader.raft.fatal?.message).toContain('must store the position they receive');
  });

  it.each(['batch', 'checkpoint'])(
    'stops the node at the next %s if the position changes unexpectedly',
    async (at) => {
      let lost: string | null = null;
      const { servers, leader } = await startServers(1, {
        fsm: (database) => ({ ...database.fsm(), position: () => lost ?? database.position }),
      });
      lost = '1 1 1 1';
      const next = at === 'batch' ? servers.write(leader) : servers.checkpoint(leader);
      await expect(next).rejects.toThrow();
      expect(leader.raft.fatal?.message).toContain('expected position() to return');
      expect([leader.items, await leader.snaps.list()]).toEqual([['c1', 'c2'], []]);
    },
  );

  it('stops a server that shares a database before a command is applied twice', async () => {
    const { servers, leader, follower } = await startServers(3);
    await servers.time.pass(100);
    follower.database = leader.database;
    await follower.restart();
    void servers.send(await servers.leader()).catch(() => {});
    const failure = () => leader.raft.fatal ?? follower.raft.fatal;
    await servers.time.until(() => failure() !== null);
    expect(failure()?.message).toContain('each server needs its own database');
    expect(leader.items).toEqual(['c1', 'c2', 'c3']);
  });

  it.each([4, 4n, '', 'four', utf8('4 2'), {}])(
    'rejects the invalid position %o on startup',
    async (got) => {
      const { leader } = await startServers(1);
      leader.newFSM = (database) => Object.assign(database.fsm(), { position: () => got });
      await expect(leader.restart()).rejects.toMatchObject({
        code: 'ERR_INVALID_FSM_RESULT',
        message: expect.stringContaining('position() must return the string'),
      });
    },
  );

  it('reports the database error on startup if the position cannot be read', async () => {
    const { leader } = await startServers(1);
    leader.at('before position', () => Promise.reject(new Error('no such table')));
    await expect(leader.restart()).rejects.toThrow(/position of the database.*no such table/);
  });
});

describe('checkpointing (sync, checkpoint, compact)', () => {
  it('preserves compacted commands across a power loss', async () => {
    const { servers, leader } = await startServers(1);
    await servers.checkpoint(leader);
    expect(leader.store.firstIndex()).toBe(0);
    await servers.write(leader);
    leader.crash();
    expect(leader.items).toEqual(['c1', 'c2']);
    await leader.restart();
    await servers.expectAppliedExactlyOnce();
    expect(leader.count('snapshot')).toBe(0);
  });

  it('keeps applying commands during a sync, and excludes them from the checkpoint', async () => {
    const { servers, leader } = await startServers(1);
    const gate = new Gate();
    leader.at('before sync', gate.pass);
    const taken = leader.raft.snapshot();
    await servers.time.until(() => gate.waiting > 0);
    await servers.write(leader, 2);
    expect(await leader.snaps.list()).toEqual([]);
    gate.open();
    await servers.time.result(taken);
    leader.crash();
    await leader.restart();
    await servers.expectAppliedExactlyOnce();
  });

  it('logs a stalled sync', async () => {
    const { servers, leader } = await startServers(1);
    const gate = new Gate();
    leader.at('before sync', gate.pass);
    const taken = leader.raft.snapshot();
    await servers.time.pass(5100);
    expect(leader.node.lines.join()).toMatch(/still waiting for the database/);
    gate.open();
    await servers.time.result(taken);
  });

  it('stops the node without compacting the log if a sync fails', async () => {
    const { servers, leader } = await startServers(1);
    leader.at('before sync', () => Promise.reject(new Error('EIO')));
    await expect(servers.checkpoint(leader)).rejects.toThrow();
    expect(leader.raft.fatal?.message).toMatch(/failed to sync the database.*EIO/);
    expect(leader.store.firstIndex()).toBe(1);
    leader.crash();
    await leader.restart();
    await servers.expectAppliedExactlyOnce();
  });
});

describe('the database check on startup', () => {
  it('rejects an outdated copy, then accepts the current database', async () => {
    const { servers, leader } = await startServers(1);
    const right = leader.database;
    const old = leader.database.copy();
    await servers.write(leader);
    await servers.checkpoint(leader);
    leader.database = old;
    await expect(leader.restart()).rejects.toMatchObject(databaseError('is it an old copy'));
    leader.database = right;
    await leader.restart();
    await servers.expectAppliedExactlyOnce();
  });

  it('rejects a deleted database', async () => {
    const { servers, leader } = await startServers(1);
    await servers.checkpoint(leader);
    leader.database = new SimulatedDatabase();
    await expect(leader.restart()).rejects.toMatchObject(databaseError('was it deleted'));
  });

  it.each([
    ['in the log', false],
    ['at the checkpoint', true],
  ])('rejects another cluster’s database whose position is %s', async (_, hasCheckpoint) => {
    const ours = await startServers(1);
    const theirs = await startServers(1);
    await ours.servers.write(ours.leader);
    await theirs.servers.time.result(theirs.leader.raft.apply(utf8('other')));
    if (hasCheckpoint) await ours.servers.checkpoint(ours.leader);
    ours.leader.database = theirs.leader.database;
    await expect(ours.leader.restart()).rejects.toMatchObject(databaseError('another cluster'));
  });

  it('accepts an idle FSM whose position precedes the checkpoint', async () => {
    const { servers, leader } = await startServers(1);
    await servers.time.result(leader.raft.barrier());
    await servers.checkpoint(leader);
    await leader.restart();
    await servers.expectAppliedExactlyOnce();
  });

  it('rebuilds an empty database if the log was never compacted', async () => {
    const { servers, leader } = await startServers(1);
    leader.database = new SimulatedDatabase();
    await leader.restart();
    await servers.expectAppliedExactlyOnce();
  });
});

describe('a node with a durable FSM', () => {
  it('does not apply a committed entry before its own log has persisted it', async () => {
    const { servers, leader, follower } = await startServers(3);
    const gate = new Gate();
    leader.at('write store', gate.pass);
    const sent = servers.send(leader).catch(() => {});
    await servers.time.until(() => follower.items.length === 3);
    expect(leader.items).toEqual(['c1', 'c2']);
    leader.crash(Number.POSITIVE_INFINITY);
    gate.open();
    await servers.time.result(sent);
    await leader.restart();
    await servers.time.pass(300);
    expect(await servers.settle()).toEqual(['c1', 'c2', 'c3', 'c4']);
  });

  it('keeps acknowledging commands under continuous load on a slow disk', async () => {
    const { servers, leader } = await startServers(3);
    leader.at('write store', () => delay(servers, 25));
    const sent: Promise<void>[] = [];
    for (let count = 0; count < 20; count += 1) {
      sent.push(servers.send(leader));
      await servers.time.pass(10);
    }
    expect(servers.acknowledged.length).toBeGreaterThan(10);
    await servers.time.result(Promise.all(sent));
    await servers.expectAppliedExactlyOnce();
  });

  it('ignores a snapshot older than the database position after a restart', async () => {
    const { servers, leader, follower } = await startServers(3);
    const { meta } = await servers.backup(leader);
    await servers.write(leader, 2);
    await servers.time.pass(20);
    await follower.restart();
    servers.cluster.isolate(follower.node);
    const transport = standaloneTransport(servers.cluster);
    const request = new InstallSnapshotRequest({
      rpcHeader: { protocolVersion: 3, id: utf8(leader.node.id), addr: utf8(leader.node.address) },
      snapshotVersion: 1,
      term: leader.raft.currentTerm(),
      size: 0,
      lastLogIndex: meta.index,
      lastLogTerm: meta.term,
      configurationIndex: 1,
      configuration: encodeConfiguration(meta.configuration),
    });
    const empty = (async function* () {})();
    const { id, address } = follower.node;
    const reply = await servers.time.result(transport.installSnapshot(id, address, request, empty));
    expect(reply.success).toBe(true);
    expect(follower.count('stage')).toBe(0);
    expect(follower.items).toEqual(servers.acknowledged);
  });
});
