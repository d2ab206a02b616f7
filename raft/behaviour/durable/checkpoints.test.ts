import { describe, expect, it } from 'vitest';
import { type Server, startServers } from '../../../dev/fixtures/durable/servers.ts';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { utf8ToString } from '../../../internal/bytes.ts';
import { typedFSM } from '../../../typed.ts';
import { Configuration } from '../../configuration.ts';
import { isCheckpoint } from '../../durable/checkpoint-format.ts';
import type { FSM } from '../../ports/fsm.ts';
import { RECOVERY, writeRecord } from '../../ports/stable.ts';
import { getConfiguration } from '../../read-configuration.ts';
import { recoverCluster } from '../../recover-cluster.ts';

/** A state machine in memory with the snapshots of `SimulatedDatabase.fsm`. */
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

/** Makes a stopped server the only one of its cluster. */
function recover({ node, store, snaps, database }: Server, fsm = database.fsm()): Promise<void> {
  const alone = new Configuration([{ id: node.id, address: node.address }]);
  return recoverCluster(node.config, fsm, store, store, snaps, node.transport, alone);
}

/** A follower with a checkpoint, a command after it, and another that its database has lost. */
async function lastOfThree() {
  const { servers, leader, follower } = await startServers(3);
  await servers.checkpoint(follower);
  await servers.write(leader, 2);
  await servers.time.pass(20);
  await servers.cluster.close();
  follower.database.powerCut(1);
  servers.all.splice(0, 3, follower);
  return { servers, server: follower };
}

describe('a checkpoint is never taken for a snapshot', () => {
  it('a follower gets a full snapshot, although the store has only a checkpoint', async () => {
    const { servers, leader, follower } = await startServers(3);
    await servers.leaveBehind(leader, follower);
    expect(isCheckpoint(await servers.bytesOf(await leader.stored()))).toBe(true);
    servers.cluster.connect();
    await servers.time.pass(300);
    expect(follower.items).toEqual(servers.acknowledged);
  });

  it.each([true, false])('restore() refuses it; readable sink: %s', async (isReadable) => {
    const { servers, leader } = await startServers(1, { isReadable });
    await servers.checkpoint(leader);
    await servers.write(leader);
    const { meta, reader } = await leader.stored();
    const error = await servers.time.error(leader.raft.restore(meta, reader));
    expect(error?.message).toContain('expected a full snapshot, got a checkpoint');
    await leader.restart();
    await servers.expectEachOnce();
  });

  it('a machine in memory refuses the stores', async () => {
    const { servers, leader } = await startServers(1);
    await servers.checkpoint(leader);
    leader.newFSM = linesInMemory;
    const refusal = /expected a durable state machine, as in the checkpoint .*, got one in memory/;
    await expect(leader.restart()).rejects.toThrow(refusal);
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
    ).rejects.toThrow(refusal);
  });

  it.each([true, false])('a durable machine follows one in memory; snapshot: %s', async (has) => {
    const { servers, leader } = await startServers(1, { fsm: linesInMemory });
    if (has) await servers.checkpoint(leader);
    await servers.write(leader);
    leader.newFSM = (database) => database.fsm();
    await leader.restart();
    await servers.expectEachOnce();
    await leader.restart();
    await servers.expectEachOnce();
    expect(leader.count('swap')).toBe(Number(has));
  });
});

describe('a recovery goes on from the position', () => {
  it('recoverCluster() applies what the database lacks, and syncs it', async () => {
    const { servers, server } = await lastOfThree();
    await recover(server);
    server.crash();
    expect(server.items).toEqual(servers.acknowledged);
    await server.restart();
    await servers.expectEachOnce();
  });

  it('recoverCluster() refuses a deleted database', async () => {
    const { server } = await lastOfThree();
    const recovered = recover(server, new SimulatedDatabase().fsm());
    await expect(recovered).rejects.toMatchObject({ code: 'ERR_STATE_DAMAGED' });
  });

  const STEPS = ['after applyBatch', 'after sync', 'after close', 'write delete'];

  it.each(STEPS)(
    'no node starts until a recoverCluster() that ended %s is repeated',
    async (step) => {
      const { servers, server } = await lastOfThree();
      server.at(step, () => server.crash(1));
      await expect(recover(server)).rejects.toThrow();
      server.onStep = () => {};
      await expect(server.restart()).rejects.toThrow('recoverCluster() did not end');
      await recover(server);
      await server.restart();
      await servers.expectEachOnce();
    },
  );

  it.each(STEPS)('a start ends a requested recovery that has crashed: %s', async (step) => {
    const { servers, server } = await lastOfThree();
    await writeRecord(server.store, RECOVERY, { clusterID: 'ab'.repeat(16), hasBegun: false });
    server.at(step, () => server.crash(1));
    await expect(server.restart()).rejects.toThrow();
    server.onStep = () => {};
    await server.restart();
    await servers.expectEachOnce();
  });
});

describe('a full snapshot has the bytes of a machine in memory', () => {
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
        items = [];
        for await (const item of restored) items.push(item);
      },
    };
    return typedFSM(machine, text);
  }
  const kinds = [
    ['bytes', linesInMemory, (database: SimulatedDatabase) => database.fsm()],
    ['values', typedInMemory, (database: SimulatedDatabase) => typedFSM(database.machine(), text)],
  ] as const;

  it.each(kinds)('%s: each fills a server of the other kind', async (_, inMemory, durable) => {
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
  });
});
