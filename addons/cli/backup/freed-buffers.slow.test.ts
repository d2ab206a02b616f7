// Runs every path that frees buffers in a real cluster, and overwrites each buffer just before it is
// freed. If anything still reads the buffer, even the kernel or zlib, a server gets wrong bytes.

import { createCipheriv, createHash } from 'node:crypto';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { describe, expect, it, type TestContext } from 'vitest';
import { quorate } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { TestCA } from '../../../dev/fixtures/certificates.ts';
import { beforeFree } from '../../../dev/fixtures/freed-buffers.ts';
import { needs } from '../../../dev/fixtures/needs.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { seeds } from '../../../dev/fixtures/tier.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import {
  defaultConfig,
  type FSM,
  type Log,
  newRaft,
  RaftState,
  silentLogger,
} from '../../../index.ts';
import { MIN_FREED_BYTES } from '../../../internal/memory/free-buffer.ts';
import { randomInteger, seededRandom } from '../../../internal/random.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import {
  newNetworkTransportWithConfig,
  newTCPStreamLayer,
  newTLSStreamLayer,
} from '../../../transport/index.ts';
import { serveAdmin } from '../../admin/index.ts';

/** Sizes around those at which an entry is copied, cached, pooled or freed. */
const EDGE_SIZES = [0, 100, 2049, 8192, 8193, MIN_FREED_BYTES - 1, MIN_FREED_BYTES, 65_536];
const MAX_COMMAND_BYTES = 300_000;
const LENGTH_BYTES = 4;
const POISON = 0xdd;

/** Returns a function that generates commands. No two have the same content. */
function commandSource(seed: number): (count: number) => Uint8Array[] {
  const random = seededRandom(seed);
  const key = createHash('sha256').update(String(seed)).digest();
  const cipher = createCipheriv('aes-256-ctr', key, Buffer.alloc(16));
  const nextSize = (): number =>
    EDGE_SIZES[randomInteger(random, 0, 2 * EDGE_SIZES.length)] ??
    randomInteger(random, 1, MAX_COMMAND_BYTES);
  return (count) => Array.from({ length: count }, () => cipher.update(Buffer.alloc(nextSize())));
}

/** Describes commands briefly enough for a readable diff. */
function digests(commands: readonly Uint8Array[]): string[] {
  return commands.map(
    (data) => `${data.length} ${createHash('sha256').update(data).digest('hex')}`,
  );
}

/** Keeps the very arrays that it is given, so it also notices if one is freed later. */
class KeepingFSM implements FSM {
  commands: Uint8Array[] = [];

  apply({ data }: Log): void {
    this.commands.push(data ?? new Uint8Array());
  }

  snapshot(): ReturnType<FSM['snapshot']> {
    const commands = [...this.commands];
    return {
      async persist(sink) {
        for (const data of commands) {
          const length = Buffer.alloc(LENGTH_BYTES);
          length.writeUInt32BE(data.length);
          await sink.write(length);
          await sink.write(data);
        }
        await sink.close();
      },
      release() {},
    };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    const state = await buffer(reader);
    this.commands = [];
    for (let at = 0; at < state.length;) {
      const start = at + LENGTH_BYTES;
      at = start + state.readUInt32BE(at);
      this.commands.push(state.subarray(start, at));
    }
  }
}

interface Setup {
  readonly store: 'WAL' | 'LMDB';
  readonly link: 'TCP' | 'TLS';
  /** Leaves each overwritten buffer allocated, so that no check for freed buffers can intervene. */
  readonly isKept: boolean;
}

/** Starts one voter. The others join without a vote, so that no election can disturb the test. */
async function startCluster(context: TestContext, setup: Setup, seed: number) {
  const member = setup.link === 'TLS' ? await (await TestCA.create('ours')).member() : null;
  const directory = await temporaryDirectory(context.onTestFinished);
  // A node retries after most errors, which would hide them.
  const errors: string[] = [];
  const error = (fields: object, message: string): void =>
    void errors.push(`${message}: ${Reflect.get(fields, 'error')}`);
  const logger = { ...silentLogger, error };

  async function start(id: string) {
    const open = setup.store === 'WAL' ? newWALStore : newLMDBStore;
    const store = await open(join(directory, id, 'raft'));
    const snapshots = await newFileSnapshotStore(join(directory, id), 2, logger);
    const stream = await (member === null
      ? newTCPStreamLayer('127.0.0.1:0', null)
      : newTLSStreamLayer('127.0.0.1:0', null, member));
    const options = { stream, maxPool: 3, timeout: GENEROUS_MS, logger };
    const transport = newNetworkTransportWithConfig(options);
    const timeouts = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
    const config = { ...defaultConfig(), ...timeouts, trailingLogs: 0, localID: id, logger };
    const fsm = new KeepingFSM();
    const raft = await newRaft(config, fsm, store, store, snapshots, transport);
    serveAdmin(raft);
    context.onTestFinished(() => raft.shutdown().then(() => store.close()));
    return { id, address: transport.localAddr(), raft, fsm };
  }

  const leader = await start('a');
  const { raft, address } = leader;
  const servers = [leader];
  const patient = { heartbeatTimeout: GENEROUS_MS, electionTimeout: GENEROUS_MS };
  await raft.bootstrapCluster({ servers: [{ id: 'a', address }] });
  await waitFor('a leader', () => raft.state() === RaftState.Leader);
  raft.reloadConfig({ ...raft.reloadableConfig(), ...patient });
  const nextCommands = commandSource(seed);
  let freedCount = 0;
  beforeFree(context, (bytes) => {
    bytes.fill(POISON);
    freedCount += 1;
    return !setup.isKept;
  });
  return {
    raft,
    address,
    directory,
    /** Returns the commands that it has written. */
    async write(count: number): Promise<Uint8Array[]> {
      const commands = nextCommands(count);
      await Promise.all(commands.map((command) => raft.apply(command)));
      // The next append drops the commands from memory.
      await raft.barrier();
      return commands;
    },
    async add(id: string): Promise<void> {
      const server = await start(id);
      server.raft.reloadConfig({ ...server.raft.reloadableConfig(), ...patient });
      servers.push(server);
      await raft.addNonvoter(id, server.address);
    },
    /** Checks every server's state, and that buffers were freed since the previous check. */
    async expectState(commands: readonly Uint8Array[]): Promise<void> {
      const index = raft.lastIndex();
      const applied = Promise.all(
        servers.map((one) => one.raft.waitForApplied(index, GENEROUS_MS)),
      );
      let hasSettled = false;
      void Promise.allSettled([applied]).then(() => (hasSettled = true));
      await waitFor('the outcome', () => hasSettled || errors.length > 0);
      expect(errors).toEqual([]);
      await applied;
      for (const { id, fsm } of servers)
        expect(digests(fsm.commands), id).toEqual(digests(commands));
      expect(freedCount).toBeGreaterThan(0);
      freedCount = 0;
    },
  };
}

describe.each(seeds(1))('with seed %i', (seed) => {
  it.for<Setup>([
    { store: 'WAL', link: 'TCP', isKept: false },
    { store: 'LMDB', link: 'TCP', isKept: true },
    { store: 'LMDB', link: 'TLS', isKept: false },
    { store: 'WAL', link: 'TLS', isKept: true },
  ])('replicates and restores exact bytes: %o', async (setup, context) => {
    needs(context, 'ArrayBuffer transfer');
    const { raft, address, directory, write, add, expectState } = await startCluster(
      context,
      setup,
      seed,
    );
    const commands = await write(80);

    // Two servers catch up from the same entries, while new ones arrive.
    await add('b');
    await add('c');
    commands.push(...(await write(20)));
    await expectState(commands);

    // The log is compacted, so the next server needs the snapshot.
    const taken = raft.snapshot();
    await taken;
    await add('d');
    const later = await write(10);
    await expectState([...commands, ...later]);

    if (setup.link === 'TLS') {
      const { meta, reader } = await taken.open();
      await raft.restore(meta, reader);
    } else {
      const file = join(directory, 'backup');
      expect(await quorate('backup', address, file)).toMatchObject({ code: 0 });
      commands.push(...later);
      await write(5);
      const restored = await quorate('restore', file, address, '--yes', '--skip-save');
      expect(restored).toMatchObject({ code: 0 });
    }
    commands.push(...(await write(10)));
    await expectState(commands);
  });
});
