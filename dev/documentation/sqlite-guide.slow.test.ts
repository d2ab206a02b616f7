import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { SYNC_STEP_BYTES } from '../../internal/files/bulk-file.ts';
import { quorateWithInput } from '../fixtures/admin/admin-cluster.ts';
import { countUnsyncedBytes } from '../fixtures/unsynced-bytes.ts';
import { guideProject, runNode } from './worker-guide-project.ts';

/** Calls the FSM as a node would, so that each test controls the order of the calls. */
const PRELUDE = `
  import assert from 'node:assert/strict';
  import * as fs from 'node:fs';
  import createDatabase from './sqlite-fsm.js';

  const open = (directory) => createDatabase({ directory });
  const apply = (fsm, sql) =>
    fsm.apply({ data: Buffer.from(JSON.stringify({ sql, parameters: [] })) });
  const count = (fsm) => fsm.query('SELECT count(*) AS n FROM t', [])[0].n;
  async function persist(snapshot) {
    const chunks = [];
    await snapshot.persist({ write: (chunk) => chunks.push(chunk) });
    snapshot.release();
    return chunks;
  }
  const INSERT = 'INSERT INTO t (value) VALUES (1)';
  let fsm = open('a');
  apply(fsm, 'CREATE TABLE t (id INTEGER PRIMARY KEY, value)');
  apply(fsm, INSERT);
`;

let cwd = '';
beforeEach(() => {
  cwd = guideProject();
});
afterEach(() => rm(cwd, { recursive: true, force: true }));

const run = (...args: string[]) => runNode(cwd, args);
const runScript = (script: string) => run('--input-type=module', '--eval', PRELUDE + script);

it('prints the documented totals, and starts empty after a reset and a new bootstrap', async () => {
  await run('bootstrap.js');
  expect(await run('sqlite-main.js')).toBe('5\n');
  expect(await run('sqlite-main.js')).toBe('10\n');

  const reset = (...flags: string[]) =>
    quorateWithInput([], 'reset', join(cwd, 'data'), '--copy', ...flags);
  const clusterID = /--accept-data-loss\s+(\S+)/.exec((await reset()).err)?.[1] ?? '';
  expect(await reset('--accept-data-loss', clusterID)).toMatchObject({ code: 0 });
  await run('bootstrap.js');
  expect(await run('sqlite-main.js')).toBe('5\n');
});

it('ignores the journal of an interrupted restore, and deletes no other files', async () => {
  await runScript(`
    import { DatabaseSync } from 'node:sqlite';
    const backup = await persist(fsm.snapshot());
    const imported = new DatabaseSync('import.db');
    imported.exec('CREATE TABLE other (n); PRAGMA synchronous = OFF; BEGIN; PRAGMA user_version = 1');
    fsm.close();
    fs.copyFileSync('import.db-journal', fsm.path + '-journal');
    fs.writeFileSync(fsm.path + '.backup', 'mine');
    await fsm.restore(backup);
    assert.equal(count(fsm), 1);
    fsm.close();
    assert.throws(() => count(open('a')), /no such table/);
    assert.ok(fs.existsSync(fsm.path + '.backup'));
  `);
});

it('keeps other processes away from a database that is in use', async () => {
  await runScript(`
    import { execFileSync } from 'node:child_process';
    import { newLMDBStore } from 'quorate/store/lmdb';
    const evaluate = (code) => execFileSync(process.execPath, ['-e', code, fsm.path], { stdio: 'pipe' });
    const read = "new (require('node:sqlite').DatabaseSync)(process.argv[1]).exec('SELECT * FROM t')";
    const backup = await persist(fsm.snapshot());
    assert.throws(() => evaluate(read), /database is locked/);
    await fsm.restore(backup);
    const store = await newLMDBStore('a/raft');
    const start = "import('./sqlite-node.js').then(({ startNode }) => startNode('a', 'a'))";
    assert.throws(() => evaluate(start), /ERR_STORE_LOCKED/);
    assert.throws(() => evaluate(read), /database is locked/);
    await store.close();
  `);
});

it('binds integers as integers, and rejects parameters that would be converted', async () => {
  await runScript(`
    import { newInmemTransport } from 'quorate/transport';
    import { startNode } from './sqlite-node.js';
    assert.equal(fsm.query('SELECT CAST(? AS TEXT) AS text', [5])[0].text, '5');
    const node = await startNode('b', 'b', newInmemTransport('b')[1]);
    for (const value of [[], new Date(), undefined, NaN]) {
      await assert.rejects(node.execute('SELECT ?', value), TypeError);
      await assert.rejects(node.query('SELECT ?', value), TypeError);
    }
    await node.close();
  `);
});

it('keeps later commands out of a snapshot', async () => {
  await runScript(`
    const snapshot = fsm.snapshot();
    // Large enough for an automatic checkpoint.
    apply(fsm, 'INSERT INTO t (value) VALUES (zeroblob(8000000))');
    assert.throws(() => fsm.snapshot(), /in progress/);
    const other = open('b');
    await other.restore(await persist(snapshot));
    assert.equal(count(other), 1);
    apply(other, INSERT);
    assert.equal(count(other), 2);
  `);
});

it('fails a snapshot that a restore overtakes, and restores again after an invalid backup', async () => {
  await runScript(`
    const backup = await persist(fsm.snapshot());
    const overtaken = fsm.snapshot();
    await fsm.checkRestore(backup);
    await assert.rejects(fsm.checkRestore([Buffer.alloc(4096)]), /not a database/);
    await assert.rejects(fsm.checkRestore([]), /empty/);
    await assert.rejects(fsm.checkRestore([Buffer.concat(backup).fill(0, 4096)]), /malformed/);
    await assert.rejects(fsm.checkRestore([Buffer.concat(backup).subarray(0, 4096)]), /malformed/);
    await fsm.checkRestore(await persist(open('unused').snapshot()));
    assert.deepEqual(fs.readdirSync(fsm.checkDirectory), []);
    await fsm.restore(backup);
    await assert.rejects(persist(overtaken), /interrupted the snapshot/);
    await assert.rejects(fsm.restore([Buffer.alloc(4096, 'x')]), /not a database/);
    await fsm.restore(backup);
    assert.equal(count(fsm), 1);
  `);
});

it('returns the error of a bad statement, but throws when the disk is full', async () => {
  await runScript(`
    assert.match(apply(fsm, 'INSERT nonsense').message, /syntax error/);
    assert.match(apply(fsm, 'INSERT OR ROLLBACK INTO t VALUES (1, 1)').message, /UNIQUE/);
    assert.match(apply(fsm, 'INSERT OR FAIL INTO t VALUES (2, 1), (1, 1)').message, /UNIQUE/);
    assert.match(apply(fsm, INSERT + '; ' + INSERT).message, /one statement/);
    assert.throws(() => fsm.query(INSERT, []), /readonly/);
    assert.equal(count(fsm), 1);
    fsm.db.exec('PRAGMA max_page_count = 10');
    assert.throws(() => apply(fsm, 'INSERT INTO t (value) VALUES (zeroblob(1000000))'), /full/);
  `);
});

it('rejects SQL that would make servers diverge, but not names that resemble it', async () => {
  await runScript(`
    await fsm.restore(await persist(fsm.snapshot()));
    for (const call of ['random()', "datetime('now')", 'last_insert_rowid()']) {
      assert.match(apply(fsm, 'UPDATE t SET value = ' + call).message, /can differ/);
    }
    apply(fsm, 'CREATE TABLE readings (temp, date DEFAULT CURRENT_TIMESTAMP)');
    assert.match(apply(fsm, 'INSERT INTO readings (temp) VALUES (1)').message, /can differ/);
    assert.match(apply(fsm, 'CREATE TABLE temp.t (n)').message, /temporary/);
    assert.match(apply(fsm, 'CREATE VIRTUAL TABLE v USING fts5(n)').message, /virtual|no such module/);
    for (const sql of ['PRAGMA foreign_keys = OFF', "ATTACH 'x' AS x", 'BEGIN', 'COMMIT']) {
      assert.match(apply(fsm, sql).message, /expected SQL/);
      assert.throws(() => fsm.query(sql, []), /expected SQL/);
    }
    assert.equal(apply(fsm, "INSERT INTO readings (temp, date) VALUES (1, 'random()')").changes, 1);
    assert.equal(count(fsm), 1);
  `);
});

it.each(['restore', 'checkRestore'])('bounds the unsynced bytes of %s()', async (method) => {
  const script = `
    apply(fsm, 'INSERT INTO t (value) VALUES (zeroblob(${3 * SYNC_STEP_BYTES}))');
    await fsm.${method}(await persist(fsm.snapshot()));
  `;
  const counts = await countUnsyncedBytes(cwd, ['--input-type=module', '--eval', PRELUDE + script]);
  expect(counts.syncedBytes).toBeGreaterThanOrEqual(3 * SYNC_STEP_BYTES);
  expect(counts.unsyncedBytes).toBeLessThanOrEqual(SYNC_STEP_BYTES);
});
