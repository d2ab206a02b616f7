import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { durableMachineConformance } from 'quorate/testing';
import { SQLiteMachine } from './sqlite-machine.mjs';

const run = promisify(execFile);

const SCHEMA = [
  'CREATE TABLE notes (value, size AS (length(value)))',
  'CREATE TABLE "a ""pair""" (key TEXT PRIMARY KEY, user REFERENCES users) WITHOUT ROWID',
  'CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE)',
  'CREATE INDEX by_value ON notes (value)',
  'CREATE VIEW names AS SELECT name FROM users',
  'CREATE TRIGGER noted AFTER INSERT ON users BEGIN INSERT INTO notes VALUES (new.name); END',
].map((sql) => [sql]);

/** Leaves gaps between the row IDs of notes, and answers with them. */
const change = (n) => [
  ['INSERT INTO users (name) VALUES (?) RETURNING id', `user ${n}`],
  ['INSERT INTO "a ""pair""" SELECT name, id FROM users WHERE name = ?', `user ${n}`],
  ['INSERT INTO notes VALUES (?), (?), (?) RETURNING rowid', 2n ** 60n, n / 3, Uint8Array.of(n)],
  ['DELETE FROM notes WHERE rowid % 3 = 1'],
];

describe('the contract of a durable state machine', () => {
  const cases = durableMachineConformance({
    open: (directory) => new SQLiteMachine(directory),
    close: (machine) => machine.close(),
    command: (n) => (n === 0 ? SCHEMA : change(n)),
  });
  for (const { name, run } of cases) it(name, run);
});

function newDirectory(test) {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-sqlite-'));
  test.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** A machine with the schema, and a function that applies commands as one batch. */
function newMachine(test) {
  const machine = new SQLiteMachine(newDirectory(test));
  test.after(() => machine.close());
  const typed = (command) => ({ command: machine.parseCommand(command) });
  const apply = (...commands) => machine.applyBatch(commands.map(typed), '1');
  apply(SCHEMA);
  return { machine, apply };
}

it('a failing statement undoes its command, and not the others of the batch', (test) => {
  const { machine, apply } = newMachine(test);
  const add = (name) => ['INSERT OR FAIL INTO users (name) VALUES (?)', name];
  const wrong = [
    [add('b'), add('a')],
    [['SELECT nothing']],
    [['SELECT ?']],
    [['SELECT 1; COMMIT']],
  ];
  const responses = apply([add('a')], ...wrong, [add('c')]);
  assert.deepEqual(
    responses.map((response) => response instanceof Error || response),
    [[1], true, true, true, true, [1]],
  );
  assert.deepEqual(machine.query('SELECT * FROM names'), [{ name: 'a' }, { name: 'c' }]);
});

it('a failing disk is thrown', async (test) => {
  const program = `import { SQLiteMachine } from './sqlite-machine.mjs';
    const command = [['CREATE TABLE large AS SELECT zeroblob(30000000)']];
    new SQLiteMachine(process.argv[1]).applyBatch([{ command }], '1');`;
  const args = [process.execPath, '--input-type=module', '--eval', program, newDirectory(test)];
  const cwd = fileURLToPath(new URL('.', import.meta.url));
  const limited = run('sh', ['-c', 'ulimit -f 1000 && exec "$@"', 'sh', ...args], { cwd });
  await assert.rejects(limited, /code: 'SQLITE_(IOERR|FULL)/);
});

it('functions that may differ between replicas fail, also in defaults', (test) => {
  const { machine, apply } = newMachine(test);
  const responses = apply(
    [['INSERT INTO notes VALUES (random())']],
    [["INSERT INTO notes VALUES (datetime('now'))"]],
    [['INSERT INTO notes VALUES (last_insert_rowid())']],
    [['CREATE TABLE t (at DEFAULT CURRENT_TIMESTAMP)'], ['INSERT INTO t DEFAULT VALUES']],
  );
  for (const response of responses) assert.match(response.message, /may differ between replicas/);
  assert.deepEqual(machine.query('SELECT date(0) AS day'), [{ day: '-4713-11-24' }]);
});

it('statements that escape the transaction or the snapshot do not enter the log', (test) => {
  const { machine } = newMachine(test);
  for (const sql of [
    'COMMIT',
    '/* SELECT */ PRAGMA foreign_keys = OFF',
    "ATTACH 'other.db' AS other",
    'INSERT OR ROLLBACK INTO users VALUES (1, 1)',
    'CREATE TABLE t (user REFERENCES users DEFERRABLE INITIALLY DEFERRED)',
    'CREATE TABLE "temp".t (x)',
    'INSERT INTO notes SELECT rootpage FROM sqlite_schema',
    'DROP TABLE _position',
  ]) {
    assert.throws(() => machine.parseCommand([[sql]]), /is refused|expected SQL/, sql);
  }
  assert.throws(() => machine.parseCommand(['SELECT 1']), /expected a list/);
});

it('a query cannot write', (test) => {
  const { machine } = newMachine(test);
  assert.throws(() => machine.query("VACUUM INTO 'copy.db'"), /expected a query/);
  assert.throws(() => machine.query('WITH t AS (SELECT 1) DELETE FROM users RETURNING id'), {
    code: 'SQLITE_READONLY',
  });
});

it('a snapshot keeps the type and the bytes of each value', async (test) => {
  const [source, target] = [newMachine(test), newMachine(test)];
  const values = `(1), (1.0), (0.1 + 0.2), (9e999), (9223372036854775807), (NULL), (''), (x''),
    ('12'), (x'12'), (CAST(x'ff0041' AS TEXT)), (char(65279))`;
  assert.deepEqual(source.apply([[`INSERT INTO notes VALUES ${values}`]]), [[12]]);
  const items = source.machine.snapshot();
  await target.machine.stage(items);
  items.release();
  target.machine.swap('2');
  const all = 'SELECT value, typeof(value), hex(value) FROM notes ORDER BY rowid';
  assert.deepEqual(target.machine.query(all), source.machine.query(all));
});

it('three replicas survive kill -9 of the leader, and fill a new replica', async () => {
  const demo = fileURLToPath(new URL('./demo.mjs', import.meta.url));
  const { stdout } = await run(process.execPath, [demo, '5000']);
  assert.match(stdout, /Verdict: good/);
});
