/** Converts a database to and from snapshot items: statements, each INSERT followed by its rows. */
import Database from 'better-sqlite3';
import { quoted } from './rules.mjs';

/** Tables come first, so that restoring their rows does not fire triggers. */
const SCHEMA = `SELECT type, name, sql FROM sqlite_schema
  WHERE sql NOT NULL AND name <> '_position' ORDER BY type <> 'table', rowid`;
/** Includes the row ID, which determines row order and the next ID. Omits generated columns. */
const COLUMNS = `SELECT '_rowid_' FROM pragma_table_list(:name) WHERE NOT wr
  UNION ALL SELECT name FROM pragma_table_xinfo(:name) WHERE NOT hidden`;

// Text is encoded as bytes with a one-letter type prefix. Converting it to a JavaScript string
// would alter some bytes, and a huge string could exhaust the heap.
const encoded = (column) => `CASE typeof(${column})
  WHEN 'text' THEN CAST('t' || ${column} AS BLOB) WHEN 'blob' THEN CAST('b' || ${column} AS BLOB)
  ELSE ${column} END`;
const DECODED = `(SELECT CASE substr(v, 1, 1)
  WHEN CAST('t' AS BLOB) THEN CAST(substr(v, 2) AS TEXT) WHEN CAST('b' AS BLOB) THEN substr(v, 2)
  ELSE v END FROM (SELECT ? AS v))`;

/** Returns a point-in-time dump of the database, unaffected by later writes. */
export function dump(file) {
  const db = new Database(file, { readonly: true }).defaultSafeIntegers().exec('BEGIN');
  // The transaction starts at its first read, so read now instead of in the lazy generator.
  const items = itemsOf(db, db.prepare(SCHEMA).all());
  const release = () => {
    items.return();
    db.close();
  };
  return Object.assign(items, { release });
}

function* itemsOf(db, schema) {
  for (const { type, name, sql } of schema) {
    yield sql;
    if (type !== 'table') continue;
    const table = quoted(name);
    const columns = db.prepare(COLUMNS).pluck().all({ name }).map(quoted);
    yield `INSERT INTO ${table} (${columns}) VALUES (${columns.map(() => DECODED)})`;
    yield* db
      .prepare(`SELECT ${columns.map(encoded)} FROM ${table} NOT INDEXED`)
      .raw()
      .iterate();
  }
}

const SYNC_STEP_BYTES = 3 << 20;
/** Estimates a row's size on disk. */
const rowBytes = (row) => row.reduce((sum, value) => sum + 8 + (value?.length ?? 0), 0);

/** Builds a new database from a dump and syncs it. */
export async function load(file, items) {
  const db = new Database(file);
  try {
    db.exec(
      'PRAGMA journal_mode = MEMORY; PRAGMA fullfsync = ON; PRAGMA foreign_keys = OFF; BEGIN',
    );
    let insert;
    let unsyncedBytes = 0;
    for await (const item of items) {
      if (Array.isArray(item)) {
        insert.run(item);
        unsyncedBytes += rowBytes(item);
      } else if (item.startsWith('INSERT')) insert = db.prepare(item);
      else db.exec(item);
      if (unsyncedBytes < SYNC_STEP_BYTES) continue;
      // Each commit syncs. A single large one would stall the Raft log on the same disk.
      db.exec('COMMIT; BEGIN');
      unsyncedBytes = 0;
    }
    db.exec('COMMIT');
  } catch (error) {
    // ENOSPC stops the replica, so that the leader does not keep resending the snapshot.
    throw error.code === 'SQLITE_FULL' ? Object.assign(error, { code: 'ENOSPC' }) : error;
  } finally {
    db.close();
  }
}
