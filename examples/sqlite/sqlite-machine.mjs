import { closeSync, fsyncSync, mkdirSync, openSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { dump, load } from './dump.mjs';
import { Statements } from './rows.mjs';
import {
  checkCommand,
  checkQuery,
  guardTables,
  isFaultOfStatement,
  refuseUnstableFunctions,
} from './rules.mjs';

/** Small, because each replica holds the responses of a whole batch. */
const MAX_RESPONSE_BYTES = 64 << 10;
const MAX_QUERY_BYTES = 64 << 20;
const MAX_ERROR_CHARACTERS = 1000;

/** A `DurableMachine`. A command is one transaction: `[[sql, ...parameters], ...]`. */
export class SQLiteMachine {
  #directory;
  #file;
  #staged;
  #db;
  #statements;

  constructor(directory) {
    mkdirSync(directory, { recursive: true });
    this.#directory = directory;
    this.#file = join(directory, 'state.db');
    this.#staged = join(directory, 'staged.db');
    this.#open();
  }

  /** The rows of a SELECT, from this replica's copy. */
  query(sql, ...parameters) {
    checkQuery(sql);
    const reader = new Database(this.#file, { readonly: true });
    try {
      return new Statements(reader, MAX_QUERY_BYTES).run(sql, parameters);
    } finally {
      reader.close();
    }
  }

  parseCommand = checkCommand;

  position() {
    return this.#db.prepare('SELECT position FROM _position').pluck().get() ?? null;
  }

  applyBatch(commands, position) {
    return this.#db.transaction(() => {
      const responses = commands.map(({ command }) => this.#apply(command));
      this.#store(position);
      return responses;
    })();
  }

  /** A commit is in the WAL, or SQLite has moved it to the database and synced that. */
  sync() {
    fsync(`${this.#file}-wal`);
    fsync(this.#directory);
  }

  snapshot() {
    return dump(this.#file);
  }

  stage(items) {
    rmSync(this.#staged, { force: true });
    return load(this.#staged, items);
  }

  swap(position) {
    this.#db.close();
    // SQLite would apply an old WAL to the new database, so that must be gone first.
    for (const suffix of ['-wal', '-shm']) rmSync(this.#file + suffix, { force: true });
    fsync(this.#directory);
    renameSync(this.#staged, this.#file);
    this.#open();
    this.#store(position);
  }

  close() {
    this.#db.close();
  }

  #open() {
    // A commit does not wait for the disk. A power cut may take the last ones, but only whole.
    this.#db = new Database(this.#file).exec(`
      PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA fullfsync = ON;
      CREATE TABLE IF NOT EXISTS _position (position TEXT)`);
    refuseUnstableFunctions(this.#db);
    guardTables(this.#db);
    this.#statements = new Statements(this.#db, MAX_RESPONSE_BYTES);
  }

  #store(position) {
    this.#db.prepare('REPLACE INTO _position (rowid, position) VALUES (1, ?)').run(position);
  }

  /** For each statement its rows, or how many it has changed. */
  #apply(statements) {
    const run = ([sql, ...parameters]) => {
      const result = this.#statements.run(sql, parameters);
      if (/^\s*(CREATE|ALTER)/i.test(sql)) guardTables(this.#db);
      return result;
    };
    this.#statements.resetCount();
    try {
      // Within the batch this is a savepoint, so a failure undoes only this command.
      return this.#db.transaction(() => statements.map(run))();
    } catch (error) {
      if (!isFaultOfStatement(error) || !this.#db.inTransaction) throw error;
      // A message may quote a huge value, which a mere slice would keep in the heap.
      return new Error(Buffer.from(error.message.slice(0, MAX_ERROR_CHARACTERS)).toString());
    }
  }
}

function fsync(path) {
  const descriptor = openSync(path, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
