// An FSM for newWorkerFSM that replicates SQL statements.
//
// The database is a scratch file that is derived from Raft's snapshot and log. The FSM deletes it at
// every start and on every restore, so nothing that a crash, a reset or a recovery leaves behind can
// affect the state. The cost is startup time: each start copies the newest snapshot and replays the
// later entries, including slow statements. To shorten the replay, lower `snapshotThreshold` and
// `snapshotInterval`.
//
// - Pass times and random values as parameters. The VOLATILE_FUNCTIONS fail wherever they are
//   called, including in queries, triggers and column defaults. Instead of last_insert_rowid(), pass
//   the `lastInsertRowid` from the response to your INSERT. It is meaningful only if that statement
//   inserted a row, which INSERT OR IGNORE and an upsert may not do.
// - A command returns no rows, even with RETURNING. Use `query` to read them.
// - Run the same SQLite version on every server. It comes with Node.js, and versions can differ in
//   the SQL that they accept and the order in which they visit rows. To change it, pause writes and
//   take a snapshot on every server first, so that the new version replays no old statements.
// - Accept SQL only from your own code. The checks catch common mistakes, but are not a sandbox.
//   For example, servers still diverge if a statement stores local details from
//   pragma_database_list, or uses the row ID 2^63 - 1, after which SQLite picks IDs at random.
// - Back up with a snapshot (docs/operations/backup-and-restore.md), not by copying scratch.db. That
//   file is locked while the server runs, and any change to it is lost at the next start.
// - Allow disk space for five copies of the database: the scratch file, two stored snapshots, one
//   that is being written, and one that `checkRestore` is checking. A follower needs a sixth if it
//   receives a snapshot while taking its own. SQLite's WAL also grows while a snapshot runs.
import * as fs from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';

// The result codes of a statement that fails in the same way on every server: ERROR, TOOBIG,
// CONSTRAINT, MISMATCH and RANGE.
const STATEMENT_ERRORS = [1, 18, 19, 20, 25];
// Other statements, such as PRAGMA, ATTACH and BEGIN, change state that snapshots do not contain.
const ALLOWED_STATEMENT = /^\s*(SELECT|WITH|INSERT|REPLACE|UPDATE|DELETE|CREATE|ALTER|DROP)\b/i;
// These functions can depend on randomness, the connection, the clock or the time zone.
const VOLATILE_FUNCTIONS = `random randomblob changes total_changes last_insert_rowid
  current_date current_time current_timestamp date time datetime julianday unixepoch strftime
  timediff`.split(/\s+/);

// SQLite would otherwise receive every number as a float, and store 5 as the text "5.0".
const toSQLValue = (value) => (Number.isSafeInteger(value) ? BigInt(value) : value);

const SYNC_STEP_BYTES = 3 * 1024 * 1024;

// Sync in steps, or Raft's log writes could wait behind a whole database of unsynced data.
async function copyToFile(reader, path) {
  const fd = fs.openSync(path, 'w');
  try {
    let unsyncedBytes = 0;
    for await (const chunk of reader) {
      fs.writeFileSync(fd, chunk);
      unsyncedBytes += chunk.length;
      if (unsyncedBytes < SYNC_STEP_BYTES) continue;
      fs.fsyncSync(fd);
      unsyncedBytes = 0;
    }
  } finally {
    fs.closeSync(fd);
  }
}

class Database {
  db = null;
  fd = null;
  isSnapshotOpen = false;

  constructor({ directory }) {
    const scratch = join(directory, 'sqlite-scratch');
    this.checkDirectory = join(scratch, 'checks');
    fs.rmSync(this.checkDirectory, { recursive: true, force: true }); // left by a crash
    fs.mkdirSync(this.checkDirectory, { recursive: true, mode: 0o700 });
    this.path = join(scratch, 'scratch.db');
    this.#deleteFiles();
    this.#open();
  }

  #deleteFiles() {
    for (const suffix of ['', '-wal', '-shm', '-journal']) {
      fs.rmSync(this.path + suffix, { force: true });
    }
  }

  #open() {
    this.db = new DatabaseSync(this.path);
    // Snapshots share this descriptor, because closing one would release SQLite's lock on the file.
    this.fd = fs.openSync(this.path, 'r');
    this.db.exec(`
      PRAGMA locking_mode = EXCLUSIVE;
      PRAGMA synchronous = OFF; -- Raft's log makes the writes durable
      PRAGMA journal_mode = WAL;
    `);
    for (const name of VOLATILE_FUNCTIONS) {
      this.db.function(name, { varargs: true, deterministic: true }, () => {
        throw new Error(`${name}() can differ between servers: pass its value as a parameter`);
      });
    }
  }

  #prepare(sql) {
    if (!ALLOWED_STATEMENT.test(sql)) throw new Error(`expected SQL matching ${ALLOWED_STATEMENT}`);
    const statement = this.db.prepare(sql); // ignores everything after the first statement
    if (statement.sourceSQL.trim() !== sql.trim()) throw new Error('expected one statement');
    return statement;
  }

  apply(log) {
    this.db.exec('BEGIN');
    try {
      const { sql, parameters } = JSON.parse(Buffer.from(log.data).toString());
      const result = this.#prepare(sql).run(...parameters.map(toSQLValue));
      if (this.db.prepare('SELECT 1 FROM sqlite_temp_schema').get()) {
        throw new Error('temporary objects are not allowed, because snapshots omit them');
      }
      if (
        this.db.prepare("SELECT 1 FROM sqlite_schema WHERE type = 'table' AND rootpage = 0").get()
      ) {
        throw new Error(
          'virtual tables are not allowed, because they report mistakes as corruption',
        );
      }
      this.db.exec('COMMIT');
      return result;
    } catch (error) {
      // A local failure, such as a full disk, must stop the node.
      if (error.errcode && !STATEMENT_ERRORS.includes(error.errcode & 0xff)) throw error;
      this.db.exec('SAVEPOINT s; ROLLBACK'); // works even if SQLite has already rolled back
      return error;
    }
  }

  query(sql, parameters) {
    this.db.exec('PRAGMA query_only = ON');
    try {
      return this.#prepare(sql).all(...parameters.map(toSQLValue));
    } finally {
      this.db.exec('PRAGMA query_only = OFF');
    }
  }

  snapshot() {
    if (this.isSnapshotOpen) throw new Error('another snapshot is in progress');
    // Bring the file up to date, and leave later commands in SQLite's WAL until release().
    const { db } = this;
    db.exec('PRAGMA wal_checkpoint(TRUNCATE); PRAGMA wal_autocheckpoint = 0');
    this.isSnapshotOpen = true;
    return {
      persist: async (sink) => {
        let position = 0;
        for (;;) {
          if (this.db !== db) throw new Error('a restore or shutdown interrupted the snapshot');
          const chunk = Buffer.alloc(1024 * 1024);
          const length = fs.readSync(this.fd, chunk, { position });
          if (length === 0) return;
          position += length;
          await sink.write(chunk.subarray(0, length));
        }
      },
      release: () => {
        this.isSnapshotOpen = false;
        if (this.db === db) db.exec('PRAGMA wal_autocheckpoint = 1000');
      },
    };
  }

  // A corrupt backup must not replace good data.
  async checkRestore(reader) {
    const directory = fs.mkdtempSync(join(this.checkDirectory, 'check-'));
    const path = join(directory, 'candidate.db');
    let db;
    try {
      await copyToFile(reader, path);
      if (fs.statSync(path).size === 0) throw new Error('the snapshot is empty');
      db = new DatabaseSync(path);
      const result = db.prepare('PRAGMA quick_check').get().quick_check;
      if (result !== 'ok') throw new Error(`the database is malformed: ${result}`);
    } finally {
      db?.close();
      fs.rmSync(directory, { recursive: true });
    }
  }

  // After a failed restore, the node either stops or restores another snapshot.
  async restore(reader) {
    this.close();
    this.#deleteFiles();
    await copyToFile(reader, this.path);
    this.#open();
  }

  close() {
    this.db?.close();
    this.db = null;
    if (this.fd !== null) fs.closeSync(this.fd);
    this.fd = null;
  }
}

export default (options) => new Database(options);
