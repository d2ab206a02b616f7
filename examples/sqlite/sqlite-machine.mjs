import { closeSync, fsyncSync, mkdirSync, openSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { dump, load } from './dump.mjs';
import { Statements } from './rows.mjs';
import {
  checkCommand,
  checkQuery,
  disableVolatileFunctions,
  guardTables,
  isDeterministicError,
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
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    this.#directory = directory;
    this.#file = join(directory, 'state.db');
    this.#staged = join(directory, 'staged.db');
    this.#open();
  }

  /** Runs a SELECT against the local database and returns its rows. */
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

  /** Syncing the WAL is enough: SQLite syncs the database file itself when it checkpoints. */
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
    // Delete the old WAL first, or SQLite would replay it into the new database.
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
    // Commits do not fsync. Power loss can drop the latest transactions, but never part of one.
    this.#db = new Database(this.#file).exec(`
      PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA fullfsync = ON;
      CREATE TABLE IF NOT EXISTS _position (position TEXT)`);
    disableVolatileFunctions(this.#db);
    guardTables(this.#db);
    this.#statements = new Statements(this.#db, MAX_RESPONSE_BYTES);
  }

  #store(position) {
    this.#db.prepare('REPLACE INTO _position (rowid, position) VALUES (1, ?)').run(position);
  }

  /** Returns each statement's rows, or the number of rows it changed. */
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
      if (!isDeterministicError(error) || !this.#db.inTransaction) throw error;
      // The message may quote a huge value. Copy it, because a slice retains the whole string.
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
