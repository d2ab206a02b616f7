import { buffer } from 'node:stream/consumers';
import { beforeAll, describe, expect, it } from 'vitest';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { Register } from '../../../dev/sim/replica/register.ts';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../../dev/sim/replica/simulated-replicas.ts';
import { type Random, seededRandom } from '../../../internal/random.ts';
import { asError, codeOf } from '../../../raft/errors.ts';
import { IDENTITY, KEY_CURRENT_TERM, RECOVERY, readRecord } from '../../../raft/ports/stable.ts';
import type { AnyMachine } from '../commands/state-machine.ts';
import type { ReplicaStore } from '../options.ts';
import { restoreStore } from './restore.ts';

type Replicas = SimulatedReplicas<AnyMachine>;
type Member = SimulatedReplica<AnyMachine>;

const META = { version: 1, id: '', index: 7, term: 2, size: 0 } as const;
const replicasOf = (ids: string, machine = (): AnyMachine => new Register()): Replicas =>
  new SimulatedReplicas({ seed: 1, ids: [...ids], machine });
const commandsOf = ({ machine }: Member) => machine instanceof Register && machine.commands;
const write = (replicas: Replicas, one: Member, command: string) =>
  replicas.call(one, (node) => node.apply('', command, 10_000));

/** Returns backup state that contains the command "saved". */
async function backupOf(machine = (): AnyMachine => new Register()): Promise<Uint8Array> {
  const old = replicasOf('a', machine);
  old.start();
  await old.allReady();
  await write(old, old.get('a'), 'saved');
  return old.call(old.get('a'), async (node) => buffer(await node.backup(5000)));
}

let saved: Uint8Array;
beforeAll(async () => {
  saved = await backupOf();
});

/** Runs `work` on a stopped replica's disk. The returned array receives its result or error. */
function startOnDisk({ host }: Member, work: (store: ReplicaStore) => Promise<unknown>): unknown[] {
  const results: unknown[] = [];
  host.crash('kill');
  host.start(async (node, process) => {
    const store = await node.openStore(process);
    const snapshots = await node.openSnapshots(process);
    results.push(await work(Object.assign(store, { snapshots })).catch(asError));
    return new Promise(() => {});
  });
  return results;
}

async function onDisk(replicas: Replicas, one: Member, work: Parameters<typeof startOnDisk>[1]) {
  const results = startOnDisk(one, work);
  await replicas.until('the offline task to finish', () => results.length > 0);
  replicas.crash(one, 'power-loss');
  return results[0];
}

function restoring(random: Random, bytes = saved) {
  async function* state(): AsyncGenerator<Uint8Array> {
    yield bytes;
  }
  return (store: ReplicaStore) => restoreStore(store, { meta: META, state: state() }, random);
}

const restore = (replicas: Replicas, one: Member, bytes = saved) =>
  onDisk(replicas, one, restoring(one.host.random, bytes));

/** Starts a replica and returns the error that stops it, or `null` if it becomes ready. */
async function failureOf(replicas: Replicas, one: Member): Promise<Error | null> {
  replicas.start([one]);
  await replicas.until('a start', () => one.isReady || one.failure !== null);
  return one.failure;
}

/** Runs until `isDone`, or for at most `events` scheduler events. */
function runEvents(replicas: Replicas, events: number, isDone: () => boolean): Promise<void> {
  let count = 0;
  return replicas.until('an event', () => isDone() || count++ >= events);
}

describe.each(['kill', 'power-loss'] as const)('a %s at every crash point', (kind) => {
  it('leaves a restore unstarted, complete, or rejected at startup as unfinished', async () => {
    const outcomes = new Set<string>();
    for (let events = 0, isDone = false; !isDone; events += 1) {
      const replicas = replicasOf('a');
      const a = replicas.get('a');
      const results = startOnDisk(a, restoring(a.host.random));
      await runEvents(replicas, events, () => results.length > 0);
      isDone = results.length > 0;
      replicas.crash(a, kind);
      const found = await onDisk(replicas, a, async (store) => [
        await readRecord(store, RECOVERY),
        ...(await store.snapshots.list()),
      ]);
      const isUntouched = JSON.stringify(found) === '[null]';
      const failure = isUntouched ? null : await failureOf(replicas, a);
      outcomes.add(isUntouched ? 'untouched' : (failure?.message ?? 'whole'));
      if (isUntouched || failure !== null) {
        expect(await restore(replicas, a)).toBeUndefined();
        expect(await failureOf(replicas, a)).toBeNull();
      }
      expect(commandsOf(a)).toEqual(['saved']);
    }
    expect([...outcomes]).toEqual(['untouched', expect.stringMatching('did not finish'), 'whole']);
  });

  it.each(['memory', 'a database'])(
    'restores into %s on restart if the first start was interrupted',
    async (place) => {
      for (let events = 0, isDone = false; !isDone; events += 1) {
        const database = place === 'memory' ? null : new SimulatedDatabase();
        const replicas = replicasOf('a', () => database?.machine() ?? new Register());
        const a = replicas.get('a');
        // Adds a crash point before and after each database operation.
        if (database)
          database.hook = () => new Promise((resolve) => a.process?.deliver(0, resolve));
        await restore(replicas, a);
        replicas.start();
        await runEvents(replicas, events, () => a.isReady);
        isDone = a.isReady;
        replicas.crash(a, kind);
        if (kind === 'kill') database?.crash();
        else database?.losePower();
        expect(await failureOf(replicas, a)).toBeNull();
        await write(replicas, a, 'next');
        expect(database?.items ?? commandsOf(a)).toEqual(['saved', 'next']);
        const identity = { clusterID: a.node?.clusterID, serverID: 'a' };
        expect(await onDisk(replicas, a, (store) => readRecord(store, IDENTITY))).toEqual(identity);
      }
    },
  );
});

it('restores into a store that holds only the term from an interrupted join', async () => {
  const replicas = replicasOf('a');
  const a = replicas.get('a');
  await onDisk(replicas, a, async (store) => store.setUint64(KEY_CURRENT_TERM, 2));
  await restore(replicas, a);
  expect([await failureOf(replicas, a), commandsOf(a)]).toEqual([null, ['saved']]);
});

it('keeps copies of one restored directory from opening, and advises a reset', async () => {
  const replicas = replicasOf('ab');
  for (const one of replicas.replicas) await onDisk(replicas, one, restoring(seededRandom(1)));
  replicas.start();
  await replicas.run(2000);
  expect(replicas.get('a').node?.waitingFor).toMatch(/a, b have copies .*quorate reset/);
});

it('rejects a restore into a store that holds another restore or replica data', async () => {
  const replicas = replicasOf('a');
  const a = replicas.get('a');
  await restore(replicas, a);
  for (const command of ['first', 'second']) {
    expect(await restore(replicas, a)).toMatchObject({ code: 'ERR_CANT_BOOTSTRAP' });
    await failureOf(replicas, a);
    await write(replicas, a, command);
  }
  expect(commandsOf(a)).toEqual(['saved', 'first', 'second']);
});

it.each(['memory', 'a database'])(
  'leaves %s untouched if the backup needs a newer state machine version',
  async (place) => {
    const database = place === 'memory' ? null : new SimulatedDatabase();
    let version = 1;
    const machine = () => Object.assign(database?.machine() ?? new Register(), { version });
    const replicas = replicasOf('a', machine);
    const a = replicas.get('a');
    await restore(replicas, a, await backupOf(() => Object.assign(new Register(), { version: 2 })));
    expect(codeOf(await failureOf(replicas, a))).toBe('ERR_MACHINE_VERSION');
    expect(database?.items ?? Object(a.newestMachine).commands).toEqual([]);
    const request = await onDisk(replicas, a, (store) => readRecord(store, RECOVERY));
    expect(request).toMatchObject({ hasBegun: false });
    version = 2;
    expect(await failureOf(replicas, a)).toBeNull();
    expect(database?.items ?? commandsOf(a)).toEqual(['saved']);
  },
);

describe('restoring a three-replica cluster', () => {
  it.each(['a', 'c'])(
    'replicates a backup restored on initial voter %s to all replicas',
    async (id) => {
      const replicas = replicasOf('abc');
      await restore(replicas, replicas.get(id));
      replicas.start(replicas.replicas.filter((one) => one.id !== id));
      await replicas.run(5000);
      replicas.start();
      await replicas.allReady();
      expect(replicas.replicas.map(commandsOf)).toEqual([['saved'], ['saved'], ['saved']]);
    },
  );

  it('stays unready and reports multiple clusters if every directory was restored', async () => {
    const replicas = replicasOf('abc');
    for (const one of replicas.replicas) await restore(replicas, one);
    replicas.start();
    await replicas.run(5000);
    for (const { isReady, node } of replicas.replicas) {
      expect([isReady, node?.waitingFor]).toEqual([
        false,
        expect.stringMatching(/several.*#cluster-id-mismatch/),
      ]);
    }
  });

  it("stays unready and reports the old cluster's ID while that cluster is running", async () => {
    const replicas = replicasOf('abc');
    const a = replicas.get('a');
    const b = replicas.get('b');
    replicas.start();
    await replicas.allReady();
    replicas.wipe(a);
    await restore(replicas, a);
    replicas.start();
    await replicas.run(5000);
    await write(replicas, b, 'old');
    expect(a.node?.waitingFor).toMatch(`b has ${b.node?.clusterID}`);
    await expect(write(replicas, a, 'new')).rejects.toThrow();
  });

  it('fails to start a join-only replica and preserves its backup', async () => {
    const replicas = replicasOf('abc');
    replicas.start();
    const d = replicas.add('d', [replicas.addressOf('a')]);
    await restore(replicas, d);
    expect((await failureOf(replicas, d))?.message).toMatch(/^a restored .* an initial voter/);
    expect(await onDisk(replicas, d, async (store) => store.snapshots.list())).toHaveLength(1);
  });
});
