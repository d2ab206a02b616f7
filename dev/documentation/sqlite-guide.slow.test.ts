import { execFile } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { HAS_SQLITE, sqliteProject } from './sqlite-guide.ts';

/** Calls the FSM as a node would, so that each test controls the order of the calls. */
const PRELUDE = `
  import assert from 'node:assert/strict';
  import { mkdirSync } from 'node:fs';
  import createDatabase from './sqlite-fsm.js';

  function open(directory, snapshotIndex = 0) {
    mkdirSync(directory, { recursive: true });
    return createDatabase({ directory, snapshotIndex });
  }
  const apply = (fsm, index, sql) =>
    fsm.apply({ index, data: Buffer.from(JSON.stringify({ sql, parameters: [] })) });
  const count = (fsm) => fsm.query('SELECT count(*) AS n FROM t', [])[0].n;
  async function persist(snapshot) {
    const chunks = [];
    await snapshot.persist({ write: (chunk) => chunks.push(chunk) });
    snapshot.release();
    return chunks;
  }
  const INSERT = 'INSERT INTO t (value) VALUES (1)';
  let fsm = open('a');
  apply(fsm, 10, 'CREATE TABLE t (id INTEGER PRIMARY KEY, value)');
  apply(fsm, 11, INSERT);
`;

let cwd = '';
beforeEach(({ skip }) => {
  cwd = sqliteProject();
  skip(!HAS_SQLITE, 'needs node:sqlite');
});
afterEach(() => rm(cwd, { recursive: true, force: true }));

async function run(...args: string[]): Promise<string> {
  const env = { ...process.env, FORCE_COLOR: undefined };
  return (await promisify(execFile)(process.execPath, args, { cwd, env })).stdout;
}

const runScript = (script: string) => run('--input-type=module', '--eval', PRELUDE + script);

it('prints the documented totals, and rebuilds a missing database', async () => {
  await run('bootstrap.js');
  expect(await run('sqlite-main.js')).toBe('5\n');
  expect(await run('sqlite-main.js')).toBe('10\n');
  await rm(join(cwd, 'data/state.db'));
  expect(await run('sqlite-main.js')).toBe('15\n');
});

it('skips replayed entries, and takes no snapshot until the replay has caught up', async () => {
  await runScript(`
    fsm.close();
    fsm = open('a');
    assert.throws(() => fsm.snapshot(), /ahead of Raft/);
    apply(fsm, 11, INSERT);
    assert.equal(count(fsm), 1);
    fsm.snapshot().release();
    fsm.close();
    open('a', 11).snapshot();
  `);
});

it('keeps later commands out of a snapshot, and applies lower indexes after restoring it', async () => {
  await runScript(`
    const snapshot = fsm.snapshot();
    // Large enough for an automatic checkpoint.
    apply(fsm, 12, 'INSERT INTO t (value) VALUES (zeroblob(8000000))');
    assert.throws(() => fsm.snapshot(), /in progress/);
    const other = open('b');
    await other.restore(await persist(snapshot));
    assert.equal(count(other), 1);
    apply(other, 3, INSERT);
    assert.equal(count(other), 2);
  `);
});

it('fails a snapshot that a restore overtakes, and keeps its state if a backup is invalid', async () => {
  await runScript(`
    const backup = await persist(fsm.snapshot());
    const overtaken = fsm.snapshot();
    await fsm.checkRestore(backup);
    await assert.rejects(fsm.checkRestore([Buffer.alloc(4096)]), /not a SQLite database/);
    await fsm.restore(backup);
    await assert.rejects(persist(overtaken), /restore replaced/);
    await assert.rejects(fsm.restore([Buffer.alloc(4096, 'x')]), /not a database/);
    assert.equal(count(fsm), 1);
  `);
});

it('returns the error of a bad statement, but throws when the disk is full', async () => {
  await runScript(`
    assert.match(apply(fsm, 12, 'nonsense').message, /syntax error/);
    assert.match(apply(fsm, 13, 'INSERT OR ROLLBACK INTO t VALUES (1, 1)').message, /UNIQUE/);
    assert.match(apply(fsm, 14, 'INSERT OR FAIL INTO t VALUES (2, 1), (1, 1)').message, /UNIQUE/);
    assert.match(apply(fsm, 14, INSERT + '; ' + INSERT).message, /one statement/);
    assert.throws(() => fsm.query(INSERT, []), /readonly/);
    assert.equal(count(fsm), 1);
    fsm.db.exec('PRAGMA max_page_count = 10');
    assert.throws(() => apply(fsm, 15, 'INSERT INTO t (value) VALUES (zeroblob(1000000))'), /full/);
  `);
});

it('fails a recovery while the database is ahead of the log, and recovers without it', async () => {
  await runScript(`
    import { bootstrapCluster, defaultConfig, recoverCluster } from 'quorate';
    import { newInmemSnapshotStore } from 'quorate/snapshot';
    import { newInmemStore } from 'quorate/store';
    import { newInmemTransport } from 'quorate/transport';
    const config = { ...defaultConfig(), localID: 'a' };
    const store = newInmemStore();
    const [address, transport] = newInmemTransport('a');
    const servers = [{ id: 'a', address }];
    const rest = [store, store, newInmemSnapshotStore(), transport, { servers }];
    await bootstrapCluster(config, ...rest);
    fsm.close();
    await assert.rejects(recoverCluster(config, open('a'), ...rest), /ahead of Raft/);
    await recoverCluster(config, open('empty'), ...rest);
  `);
});
