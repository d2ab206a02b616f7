import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, expect, expectTypeOf, it, onTestFinished } from 'vitest';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';
import { SimulatedDatabase } from '../../../dev/sim/durable/simulated-database.ts';
import { silentLogger as logger } from '../../../internal/log/logger.ts';
import { RECOVERY, writeRecord } from '../../../raft/ports/stable.ts';
import { newWALStore } from '../../../store/wal/index.ts';
import { type Machine, restoreReplica, startReplica } from '../index.ts';
import { needsReset } from '../reset/needs-reset.ts';

const config = { heartbeatTimeout: 100, electionTimeout: 100, leaderLeaseTimeout: 100 };
let directory = '';
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});

/** Starts a single-replica cluster in the named directory. */
async function start<M extends Machine>(name: string, machine: M, more: object = {}) {
  const peers = { a: await freeAddress() };
  const data = join(directory, name);
  const replica = await startReplica({
    cluster: 'test',
    id: 'a',
    peers,
    data,
    machine,
    logger,
    config,
    ...more,
  });
  onTestFinished(() => replica.close(1));
  return replica;
}

/** Applies the commands on a replica, closes it and returns its database. */
async function populatedDatabase(name: string, commands: readonly string[]) {
  const database = new SimulatedDatabase();
  const replica = await start(name, database.machine());
  await replica.init(GENEROUS_MS);
  for (const command of commands) await replica.apply(command, GENEROUS_MS);
  await replica.close();
  return database;
}

/** Backs up an in-memory state machine and restores it into the directory "new". */
async function restore(commands: readonly string[]): Promise<void> {
  const items: string[] = [];
  const machine = {
    apply: (item: string) => items.push(item),
    snapshot: () => items,
    restore() {},
  };
  const replica = await start('saved', machine);
  await replica.init(GENEROUS_MS);
  for (const command of commands) await replica.apply(command, GENEROUS_MS);
  const path = join(directory, 'backup.tar.gz');
  await writeFile(path, await replica.backup(GENEROUS_MS));
  await replica.close();
  await restoreReplica({ backup: path, data: join(directory, 'new') });
}

it('restores a backup into an empty database but does not overwrite a populated one', async () => {
  const [, newer] = await Promise.all([restore(['a', 'b']), populatedDatabase('old', ['x'])]);
  const rejection = await start('new', newer.machine()).catch((error) => error);
  expect([rejection.message, needsReset(rejection)]).toEqual([
    expect.stringMatching(/backup/),
    false,
  ]);
  expect(newer.items).toEqual(['x']);
  const database = new SimulatedDatabase();
  const machine = database.machine();
  const replica = await start('new', machine);
  expectTypeOf(await replica.apply('next', GENEROUS_MS)).toEqualTypeOf<number>();
  await replica.close();
  expect(await (await start('new', machine)).apply('last', GENEROUS_MS)).toBe(4);
  expect([database.items, database.misuses]).toEqual([['a', 'b', 'next', 'last'], []]);
});

it('fails to start if the databases of two state machines are swapped', async () => {
  const main = new SimulatedDatabase();
  const other = new SimulatedDatabase();
  const peers = { a: await freeAddress() };
  const data = join(directory, 'a');
  const startWith = (first: SimulatedDatabase, second: SimulatedDatabase) => {
    const given = { machine: first.machine(), machines: { other: second.machine() } };
    return startReplica({ cluster: 'test', id: 'a', peers, data, logger, config, ...given });
  };
  const replica = await startWith(main, other);
  await replica.init(GENEROUS_MS);
  await replica.apply('for the main one', GENEROUS_MS);
  await replica.machines.other.apply('for the other', GENEROUS_MS);
  await replica.close();
  await expect(startWith(other, main)).rejects.toMatchObject({ code: 'ERR_DATABASE_MISMATCH' });
  expect([main.items, other.items]).toEqual([['for the main one'], ['for the other']]);
});

it('stages the backup again on restart after staging failed', async () => {
  await restore(['a']);
  const database = new SimulatedDatabase();
  const stage = () => Promise.reject(new Error('the disk is full'));
  const failing = start('new', { ...database.machine(), stage });
  await expect(failing).rejects.toMatchObject({ code: 'ERR_STARTUP' });
  await (await start('new', database.machine())).apply('next', GENEROUS_MS);
  expect(database.items).toEqual(['a', 'next']);
});

it("resumes from the database's position during a recovery", async () => {
  const database = await populatedDatabase('a', ['kept', 'cut']);
  database.losePower(1);
  const store = await newWALStore({ path: join(directory, 'a', 'raft') });
  await writeRecord(store, RECOVERY, { clusterID: '0123456789abcdef', hasBegun: false });
  await store.close();
  const replica = await start('a', database.machine());
  await replica.apply('next', GENEROUS_MS);
  expect(replica.raft?.clusterID()).toBe('0123456789abcdef');
  expect(database.items).toEqual(['kept', 'cut', 'next']);
});

it('refuses to bootstrap or join with an empty log and a populated database', async () => {
  const database = await populatedDatabase('a', ['x']);
  const address = await freeAddress();
  for (const options of [{}, { peers: undefined, address, join: [await freeAddress()] }]) {
    const starting = start('new', database.machine(), options);
    await expect(starting).rejects.toThrow(/the log of this replica is missing.*a new database/);
  }
});

it('names the missing method when it rejects a durable state machine', async () => {
  const machine = new SimulatedDatabase().machine();
  Reflect.deleteProperty(machine, 'sync');
  await expect(start('a', machine)).rejects.toThrow('machine must be an object with sync()');
});

it('does not mistake an incomplete durable state machine for an in-memory one', async () => {
  const machine = new SimulatedDatabase().machine();
  Object.assign(machine, { apply() {}, restore() {} });
  for (const method of ['stage', 'swap']) Reflect.deleteProperty(machine, method);
  await expect(start('a', machine)).rejects.toThrow('machine must be an object with stage()');
});
