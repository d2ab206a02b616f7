import { describe, expect, it } from 'vitest';
import { SimulatedDatabase, type Step } from '../../dev/sim/durable/simulated-database.ts';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../dev/sim/replica/simulated-replicas.ts';
import { msgpackCodec } from '../../internal/codec/msgpack-codec.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { barrierMarker, Comparisons } from '../admin/compare/comparisons.ts';
import { type Entry, encodeEntry } from './commands/entry.ts';
import type { AnyMachine } from './commands/state-machine.ts';
import { needsReset } from './reset/needs-reset.ts';

type Member = SimulatedReplica<AnyMachine>;

const LONG = { ttl: 600_000 };
/** No timer fires, so no comparison expires. */
const STOPPED = { ...systemClock, setTimer: () => ({ cancel() {} }) };

/** An in-memory equivalent of the {@link SimulatedDatabase} state machine. */
class List {
  items: unknown[] = [];
  apply = (item: unknown) => this.items.push(item);
  snapshot = () => this.items;
  async restore(items: AsyncIterable<unknown>): Promise<void> {
    this.items = [];
    for await (const item of items) this.items.push(item);
  }
}

/** Starts three replicas with `a` as leader. Each also has an in-memory machine named `slow`. */
async function startCluster(onDisk = 'abc') {
  const databases = new Map([...onDisk].map((id) => [id, new SimulatedDatabase<unknown>()]));
  /** Extra state machines for each replica's next start. */
  const added = new Map<string, () => Record<string, AnyMachine>>();
  const gate: { opened: Promise<void> | null } = { opened: null };
  const replicas = new SimulatedReplicas<AnyMachine>({
    seed: 1,
    ids: ['a', 'b', 'c'],
    machine: (id) => databases.get(id)?.machine() ?? new List(),
    machines: (id) => ({
      slow: Object.assign(new List(), { apply: () => gate.opened }),
      ...added.get(id)?.(),
    }),
    config: { snapshotThreshold: 1000, trailingLogs: 0 },
  });
  replicas.start();
  await replicas.allReady();
  const a = replicas.get('a');
  const b = replicas.get('b');
  const c = replicas.get('c');
  const leader = (): Member | undefined =>
    replicas.replicas.find(({ replica }) => replica?.status().role === 'Leader');
  await replicas.call(leader() ?? a, async ({ raft, id }) => {
    if (id !== 'a') await raft?.leadershipTransferToServer('a', a.address);
  });
  await replicas.until('a to lead', () => leader() === a);
  const databaseOf = ({ id }: Member) => databases.get(id) ?? new SimulatedDatabase<unknown>();
  const itemsOf = (one: Member) =>
    one.machine instanceof List ? one.machine.items : databaseOf(one).items;
  return {
    replicas,
    databases,
    added,
    gate,
    a,
    b,
    c,
    leader,
    databaseOf,
    itemsOf,
    async apply(command: unknown, machine = '') {
      await replicas.call(a, (node) => node.apply(machine, command, 10_000));
      await replicas.run(100);
    },
    async checkpoint(...members: Member[]) {
      for (const one of members) await replicas.call(one, async ({ raft }) => raft?.snapshot());
    },
    /** Simulates a power loss in which `kept` unsynced transactions survive. */
    cut(member: Member, kept: number) {
      replicas.crash(member);
      databaseOf(member).losePower(kept);
    },
    /** Makes the next matching database step hang. Returns a check for whether it was reached. */
    hangAt(member: Member, step: Step, moment: string) {
      let isReached = false;
      databaseOf(member).hook = (...now) => {
        if (isReached || now.join() !== `${step},${moment}`) return undefined;
        isReached = true;
        return Promise.withResolvers<void>().promise;
      };
      return () => isReached;
    },
    async expectEverywhere(items: readonly unknown[]) {
      replicas.start();
      await replicas.allReady();
      for (const one of [a, b, c]) await replicas.call(one, (node) => node.sync(10_000));
      expect([a, b, c].map(itemsOf)).toEqual([items, items, items]);
      expect([...databases.values()].flatMap(({ misuses }) => misuses)).toEqual([]);
    },
    async failureOf(member: Member) {
      replicas.start([member]);
      await replicas.until('a failure', () => member.failure !== null);
      return member.failure;
    },
  };
}

/** Isolates a replica until its connections close, so they cannot deliver entries later. */
async function partition(replicas: SimulatedReplicas<AnyMachine>, member: Member): Promise<void> {
  replicas.isolate(member);
  await replicas.run(2000);
}

describe('a replica with a database', () => {
  it.each([
    ['before', Infinity],
    ['after', Infinity],
    ['after', 0],
  ])(
    'applies each command once if it crashes %s a commit and %d unsynced transactions survive',
    async (moment, kept) => {
      const { replicas, b, apply, checkpoint, cut, hangAt, expectEverywhere } =
        await startCluster();
      await apply(1);
      await checkpoint(b);
      await apply(2);
      const isReached = hangAt(b, 'applyBatch', moment);
      await apply(3);
      await replicas.until('the commit', isReached);
      cut(b, kept);
      await apply(4);
      await expectEverywhere([1, 2, 3, 4]);
    },
  );

  it('restarts without restoring or reapplying, and keeps its locks', async () => {
    const { replicas, a, b, apply, checkpoint, cut, databaseOf, expectEverywhere } =
      await startCluster();
    const lock = (name: string) => replicas.call(a, async () => a.replica?.lock(name, LONG));
    await apply(1);
    await lock('in the checkpoint');
    await checkpoint(b);
    await lock('in the log');
    await apply(2);
    cut(b, Infinity);
    const applied: unknown[] = [];
    b.listeners = { apply: ({ command }) => applied.push(command) };
    databaseOf(b).steps.length = 0;
    await expectEverywhere([1, 2]);
    expect([[...new Set(databaseOf(b).steps)], applied]).toEqual([['position'], [2]]);
    const locks = await replicas.call(b, async () => b.replica?.locks.query());
    expect(locks?.held.map(({ name }) => name)).toEqual(['in the checkpoint', 'in the log']);
  });

  it('fails to start with a stale, empty or foreign database, or with a missing log', async () => {
    const { replicas, databases, b, apply, checkpoint, databaseOf, ...more } = await startCluster();
    await apply(1);
    const old = databaseOf(b).copy();
    await apply(2);
    await checkpoint(b);
    const right = databaseOf(b);
    const foreign = new SimulatedDatabase<unknown>({ items: [], position: `${right.position}0` });
    const expectStartFailure = async (database: SimulatedDatabase<unknown>, text: string) => {
      replicas.crash(b);
      databases.set('b', database);
      const message = expect.stringContaining(text);
      const failure = await more.failureOf(b);
      expect([failure?.message, needsReset(failure)]).toEqual([
        message,
        database.position === null,
      ]);
    };
    await expectStartFailure(old, 'is it an old copy?');
    await expectStartFailure(new SimulatedDatabase(), 'was it deleted?');
    await expectStartFailure(foreign, 'to another cluster');
    replicas.replaceDisk(b);
    await expectStartFailure(right, 'the log of this replica is missing');
    replicas.crash(b);
    databases.set('b', new SimulatedDatabase());
    await more.expectEverywhere([1, 2]);
  });

  it.each([
    ['stage', 'after', Infinity],
    ['swap', 'before', Infinity],
    ['swap', 'after', Infinity],
    ['swap', 'after', 0],
    ['sync', 'after', 0],
  ] as const)(
    'installs a snapshot atomically despite a crash at %s (%s, %d unsynced transactions survive)',
    async (step, moment, kept) => {
      const { replicas, a, b, c, apply, checkpoint, ...more } = await startCluster();
      await apply(1);
      await partition(replicas, c);
      for (const command of [2, 3]) await apply(command);
      await checkpoint(a, b);
      const isReached = more.hangAt(c, step, moment);
      replicas.network.heal();
      await replicas.until('the step', isReached);
      more.cut(c, kept);
      await apply(4);
      await more.expectEverywhere([1, 2, 3, 4]);
    },
  );

  it('finishes replay before becoming ready or sending a snapshot, and deduplicates commands', async () => {
    const { replicas, gate, a, b, c, apply, leader, databaseOf, ...more } = await startCluster();
    const own = { server: 'x', session: 'one' };
    const data = msgpackCodec.encode('once');
    const command = { ...own, number: 1, machine: '', version: 1, data, token: null };
    const append = (entry: Entry) =>
      replicas.call(leader() ?? a, async ({ raft }) => raft?.apply(encodeEntry(entry)));
    await partition(replicas, c);
    await append({ kind: 'open', ...own, replaces: '', machines: [['', 1]] });
    await apply(1);
    await more.checkpoint(a, b);
    await apply('holds up the replay', 'slow');
    await append({ kind: 'command', ...command });
    await replicas.run(100);
    const opened = Promise.withResolvers<void>();
    gate.opened = opened.promise;
    for (const one of [a, b]) more.cut(one, Infinity);
    replicas.start();
    replicas.network.heal();
    await replicas.until('a leader', () => leader() !== undefined);
    const syncing = replicas.call(a, (node) => node.sync(1000));
    await expect(syncing).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
    expect([a.isReady, b.isReady, databaseOf(c).items]).toEqual([false, false, []]);
    opened.resolve();
    await more.expectEverywhere([1, 'once']);
    expect(databaseOf(c).steps).toContain('swap');
    await append({ kind: 'command', ...command });
    await more.expectEverywhere([1, 'once']);
  });

  it.each(['ab', 'c'])('shares a cluster with in-memory replicas (durable: %s)', async (onDisk) => {
    const { replicas, a, b, c, apply, checkpoint, expectEverywhere } = await startCluster(onDisk);
    await partition(replicas, c);
    for (const command of [1, 2]) await apply(command);
    await checkpoint(a, b);
    replicas.network.heal();
    await apply(3);
    await expectEverywhere([1, 2, 3]);
    // A replica that is still writing a snapshot cannot be compared.
    await replicas.run(1000);
    const comparisons = new Map([a, c].map((one) => [one, new Comparisons(STOPPED)]));
    for (const [one, own] of comparisons) {
      await replicas.call(one, async ({ raft }) => raft && own.open(raft, 'x'));
    }
    const index = await replicas.call(a, async ({ raft }) =>
      raft?.access.barrier(barrierMarker('x')),
    );
    const digestOf = (one: Member) => comparisons.get(one)?.progress('x', index ?? 0).digest;
    await replicas.until('two digests', () => Boolean(digestOf(a) && digestOf(c)));
    expect(digestOf(c)).toEqual(digestOf(a));
  });

  it('migrates from an in-memory to a durable state machine, but not back', async () => {
    const { replicas, databases, b, apply, checkpoint, ...more } = await startCluster('');
    await apply(1);
    await checkpoint(b);
    await apply(2);
    replicas.crash(b);
    const foreign = new SimulatedDatabase<unknown>({ items: ['theirs'], position: '1 1 1 1' });
    databases.set('b', foreign);
    expect(await more.failureOf(b)).toMatchObject({ code: 'ERR_DATABASE_MISMATCH' });
    expect(foreign.items).toEqual(['theirs']);
    replicas.crash(b);
    databases.set('b', new SimulatedDatabase());
    await more.expectEverywhere([1, 2]);
    replicas.crash(b);
    databases.clear();
    expect((await more.failureOf(b))?.message).toMatch(/expected a durable state machine/);
  });
});

describe('a state machine that has never applied a command', () => {
  /** Adds the durable machine `new` to `b`, taking one snapshot before and one after. */
  async function withUnused(onDisk: string) {
    const cluster = await startCluster(onDisk);
    const { replicas, added, b, apply, checkpoint, expectEverywhere } = cluster;
    const database = new SimulatedDatabase<unknown>();
    const restartWith = (machines: () => Record<string, AnyMachine>) => {
      replicas.crash(b);
      added.set('b', machines);
      return expectEverywhere(cluster.itemsOf(cluster.a));
    };
    await apply(1);
    await checkpoint(b);
    await restartWith(() => ({ new: database.machine() }));
    await apply(2);
    await checkpoint(b);
    return { ...cluster, database, restartWith };
  }

  it.each(['', 'b'])(
    'can be removed, switched to in-memory and added back (durable replicas: "%s")',
    async (onDisk) => {
      const { a, b, apply, checkpoint, database, restartWith, itemsOf } = await withUnused(onDisk);
      const releases = [
        () => ({}),
        () => ({ new: new List() }),
        () => ({ new: database.machine() }),
      ];
      for (const [at, machines] of releases.entries()) {
        await restartWith(machines);
        await apply(3 + at);
        await checkpoint(b);
      }
      expect([itemsOf(a), itemsOf(b), database.position]).toEqual([
        ...[a, b].map(() => [1, 2, 3, 4, 5]),
        null,
      ]);
    },
  );

  it('allows all replicas to roll back to a release that lacks it', async () => {
    const { replicas, added, a, b, c, apply, checkpoint, expectEverywhere } =
      await startCluster('');
    await apply(1);
    for (const one of [c, b, a]) {
      replicas.crash(one);
      added.set(one.id, () => ({ new: new SimulatedDatabase<unknown>().machine() }));
      await expectEverywhere([1]);
    }
    await checkpoint(b);
    for (const one of [a, b, c]) replicas.crash(one);
    added.clear();
    await expectEverywhere([1]);
  });

  it('keeps its first command across a restart, and must stay durable after the next checkpoint', async () => {
    const { replicas, added, a, b, c, database, restartWith, ...more } = await withUnused('');
    for (const one of [a, c]) {
      replicas.crash(one);
      added.set(one.id, () => ({ new: new List() }));
      await more.expectEverywhere([1, 2]);
    }
    await more.apply('first', 'new');
    database.steps.length = 0;
    await restartWith(() => ({ new: database.machine() }));
    expect([database.items, [...new Set(database.steps)]]).toEqual([['first'], ['position']]);
    await more.checkpoint(b);
    replicas.crash(b);
    added.set('b', () => ({ new: new List() }));
    expect((await more.failureOf(b))?.message).toMatch(/expected a durable state machine/);
  });

  it.each(['new', ''])(
    'fails startup if state machine "%s" has a foreign database',
    async (name) => {
      const { replicas, databases, added, b, failureOf } = await withUnused('');
      const foreign = new SimulatedDatabase<unknown>({ items: ['theirs'], position: '1 1 1 1' });
      replicas.crash(b);
      if (name === '') databases.set('b', foreign);
      else added.set('b', () => ({ new: foreign.machine() }));
      expect(await failureOf(b)).toMatchObject({ code: 'ERR_DATABASE_MISMATCH' });
      expect(foreign.items).toEqual(['theirs']);
    },
  );
});
