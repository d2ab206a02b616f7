import { describe, expect, it } from 'vitest';
import { type Server, startServers } from '../../../dev/fixtures/durable/servers.ts';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { utf8ToString } from '../../../internal/bytes.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { typedFSM } from '../../../typed.ts';
import { Configuration } from '../../configuration.ts';
import { isCheckpoint } from '../../durable/checkpoint-format.ts';
import type { FSM } from '../../ports/fsm.ts';
import { RECOVERY, writeRecord } from '../../ports/stable.ts';
import { getConfiguration } from '../../read-configuration.ts';
import { recoverCluster } from '../../recover-cluster.ts';

/** An in-memory FSM with the same snapshot format as `SimulatedDatabase.fsm`. */
function linesInMemory(): FSM {
  let text = '';
  return {
    apply({ data }) {
      text += `${JSON.stringify(utf8ToString(data))}\n`;
    },
    snapshot() {
      const bytes = new TextEncoder().encode(text);
      return { persist: async (sink) => void (await sink.write(bytes)), release() {} };
    },
    async restore(reader) {
      text = '';
      for await (const chunk of reader) text += utf8ToString(chunk);
    },
  };
}

/** Recovers a stopped server as a single-server cluster. */
function recover({ node, store, snaps, database }: Server, fsm = database.fsm()): Promise<void> {
  const alone = new Configuration([{ id: node.id, address: node.address }]);
  return recoverCluster(node.config, fsm, store, store, snaps, node.transport, alone);
}

/** A stopped follower with a checkpoint and two later commands; its database lost the second. */
async function soleSurvivor() {
  const { servers, leader, follower } = await startServers(3);
  await servers.checkpoint(follower);
  await servers.write(leader, 2);
  await servers.time.pass(20);
  await servers.cluster.close();
  follower.database.losePower(1);
  servers.all.splice(0, 3, follower);
  return { servers, server: follower };
}

describe('checkpoints versus full snapshots', () => {
  it('sends a follower a full snapshot even if the store holds only a checkpoint', async () => {
    const { servers, leader, follower } = await startServers(3);
    await servers.leaveBehind(leader, follower);
    expect(isCheckpoint(await servers.bytesOf(await leader.stored()))).toBe(true);
    servers.cluster.connect();
    await servers.time.pass(300);
    expect(follower.items).toEqual(servers.acknowledged);
  });

  it.each([true, false])(
    'rejects a checkpoint passed to restore(); readable sink: %s',
    async (isReadable) => {
      const { servers, leader } = await startServers(1, { isReadable });
      await servers.checkpoint(leader);
      await servers.write(leader);
      const { meta, reader } = await leader.stored();
      const error = await servers.time.error(leader.raft.restore(meta, reader));
      expect(error?.message).toContain('a full snapshot is required, but this is a checkpoint');
      await leader.restart();
      await servers.expectAppliedExactlyOnce();
    },
  );

  it('refuses to start or recover an in-memory FSM from a checkpoint', async () => {
    const { servers, leader } = await startServers(1);
    await servers.checkpoint(leader);
    leader.newFSM = linesInMemory;
    const expectedError =
      /expected a durable state machine for checkpoint .*, got an in-memory one/;
    await expect(leader.restart()).rejects.toThrow(expectedError);
    const { node, store, snaps } = leader;
    const members = await getConfiguration(
      node.config,
      node.fsm,
      store,
      store,
      snaps,
      node.transport,
    );
    await expect(
      recoverCluster(node.config, node.fsm, store, store, snaps, node.transport, members),
    ).rejects.toThrow(expectedError);
  });

  it.each([true, false])(
    'migrates from an in-memory to a durable FSM; snapshot: %s',
    async (hasSnapshot) => {
      const { servers, leader } = await startServers(1, { fsm: linesInMemory });
      if (hasSnapshot) await servers.checkpoint(leader);
      await servers.write(leader);
      leader.newFSM = (database) => database.fsm();
      await leader.restart();
      await servers.expectAppliedExactlyOnce();
      await leader.restart();
      await servers.expectAppliedExactlyOnce();
      expect(leader.count('swap')).toBe(Number(hasSnapshot));
    },
  );
});

describe('recovery with a durable FSM', () => {
  it('applies the entries that the database is missing, then syncs it', async () => {
    const { servers, server } = await soleSurvivor();
    await recover(server);
    server.crash();
    expect(server.items).toEqual(servers.acknowledged);
    await server.restart();
    await servers.expectAppliedExactlyOnce();
  });

  it('rejects a deleted database', async () => {
    const { server } = await soleSurvivor();
    const recovered = recover(server, new SimulatedDatabase().fsm());
    await expect(recovered).rejects.toMatchObject({ code: 'ERR_STATE_CORRUPT' });
  });

  it('refuses to give up a lost checkpoint even with acceptDataLoss', async () => {
    const { servers, server } = await soleSurvivor();
    const { node, store, snaps, database } = server;
    const [checkpoint] = await snaps.list();
    await store.deleteRange(1, checkpoint?.index ?? 0);
    const alone = new Configuration([{ id: node.id, address: node.address }]);
    const stores = [store, store, newInmemSnapshotStore(), node.transport] as const;
    const options = { acceptDataLoss: true };
    await expect(
      recoverCluster(node.config, database.fsm(), ...stores, alone, options),
    ).rejects.toThrow('a database cannot be rolled back');
    await recover(server);
    await server.restart();
    await servers.expectAppliedExactlyOnce();
  });

  const STEPS = ['after applyBatch', 'after sync', 'after close', 'write delete'];

  it.each(STEPS)(
    'refuses to start until a recoverCluster() that crashed at "%s" is rerun',
    async (step) => {
      const { servers, server } = await soleSurvivor();
      server.at(step, () => server.crash(1));
      await expect(recover(server)).rejects.toThrow();
      server.onStep = () => {};
      await expect(server.restart()).rejects.toThrow('recoverCluster() did not finish');
      await recover(server);
      await server.restart();
      await servers.expectAppliedExactlyOnce();
    },
  );

  it.each(STEPS)('resumes a requested recovery on startup after a crash at "%s"', async (step) => {
    const { servers, server } = await soleSurvivor();
    await writeRecord(server.store, RECOVERY, { clusterID: 'ab'.repeat(16), hasBegun: false });
    server.at(step, () => server.crash(1));
    await expect(server.restart()).rejects.toThrow();
    server.onStep = () => {};
    await server.restart();
    await servers.expectAppliedExactlyOnce();
  });
});

describe('the full snapshot format', () => {
  const text = {
    encode: (value: unknown) => new TextEncoder().encode(`${value}`),
    decode: utf8ToString,
  };
  function typedInMemory(): FSM {
    let items: string[] = [];
    const machine = {
      apply: (command: string) => items.push(command),
      snapshot: () => [...items],
      async restore(restored: AsyncIterable<string>) {
        items = await Array.fromAsync(restored);
      },
    };
    return typedFSM(machine, text);
  }
  const kinds = [
    ['bytes', linesInMemory, (database: SimulatedDatabase) => database.fsm()],
    ['values', typedInMemory, (database: SimulatedDatabase) => typedFSM(database.machine(), text)],
  ] as const;

  it.each(kinds)(
    'is interchangeable between in-memory and durable FSMs: %s',
    async (_, inMemory, durable) => {
      for (const [from, to] of [
        [inMemory, durable],
        [durable, inMemory],
      ] as const) {
        const { servers, leader } = await startServers(1, { fsm: from });
        await servers.checkpoint(leader);
        const other = await servers.add({ fsm: to });
        await servers.time.result(leader.raft.addNonvoter(other.node.id, other.node.address));
        await servers.write(leader);
        await servers.time.pass(100);
        const bytes = await servers.bytesOf(await servers.backup(leader));
        expect(await servers.bytesOf(await servers.backup(other))).toEqual(bytes);
        expect([...leader.items, ...other.items]).toEqual(['c1', 'c2', 'c3']);
      }
    },
  );
});
