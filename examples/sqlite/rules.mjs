/** Which SQL does the same on every replica. */
import Database from 'better-sqlite3';

/** Not COMMIT, PRAGMA, ATTACH or VACUUM: they act outside the transaction. */
const STATEMENT = /^\s*(SELECT|WITH|INSERT|REPLACE|UPDATE|DELETE|CREATE|ALTER|DROP)\b/i;
const REFUSED_WORDS = [
  [/\b(ROLLBACK|DEFERRED)\b/i, 'it could fail the other commands of the batch'],
  [/\b(TEMP|TEMPORARY|VIRTUAL|AUTOINCREMENT)\b/i, 'snapshots would lack its state'],
  [/\b(sqlite_\w+|pragma_\w+|fts\d\w+|dbstat)\b/i, 'it differs between replicas'],
  [/\b(_position|_rowid_|_machine_\w+)\b/i, 'the state machine needs this name'],
];
/** They read the clock, the time zone, random numbers, or what the connection did before. */
const UNSTABLE_FUNCTIONS = `random randomblob changes total_changes last_insert_rowid
  current_date current_time current_timestamp date time datetime julianday unixepoch strftime
  timediff`.split(/\s+/);
/** A name may be in quotes, and a comment may stand before its parenthesis. */
const UNSTABLE_CALL = new RegExp(
  String.raw`\b(${UNSTABLE_FUNCTIONS.join('|')})` +
    String.raw`(?=["\x60\]]?\s*(\(|/\*|--))|\bcurrent_(date|time|timestamp)\b`,
  'i',
);
const TABLES = `SELECT name, NOT wr AS hasRowID FROM pragma_table_list
  WHERE schema = 'main' AND type = 'table' AND name NOT IN ('sqlite_schema', '_position')`;

export const quoted = (name) => `"${name.replaceAll('"', '""')}"`;

/** Throws for a command that must not enter the log. */
export function checkCommand(command) {
  const isStatement = (one) => Array.isArray(one) && typeof one[0] === 'string';
  if (!Array.isArray(command) || !command.every(isStatement)) {
    throw new TypeError('expected a list of [sql, ...parameters]');
  }
  for (const [sql] of command) {
    if (!STATEMENT.test(sql)) throw new Error(`expected SQL that matches ${STATEMENT}`);
    for (const [words, reason] of REFUSED_WORDS) {
      const [word] = words.exec(sql) ?? [];
      if (word !== undefined) throw new Error(`${word} is refused: ${reason}`);
    }
    // ALTER TABLE checks the old rows with SQLite's own functions, not with ours.
    const [call] = (/^\s*ALTER/i.test(sql) && UNSTABLE_CALL.exec(sql)) || [];
    if (call !== undefined) throw new Error(`${call} is refused: it may differ between replicas`);
  }
  return command;
}

/** Even a read-only connection could attach files, or hold locks. */
export function checkQuery(sql) {
  if (!/^\s*(SELECT|WITH)\b/i.test(sql)) throw new Error('expected a query: SELECT or WITH');
}

/** Makes them fail wherever they are called, also in triggers and defaults. */
export function refuseUnstableFunctions(db) {
  for (const name of UNSTABLE_FUNCTIONS) {
    db.function(name, { varargs: true }, () => {
      throw new Error(`${name}() may differ between replicas: pass its value as a parameter`);
    });
  }
}

/** SQLite numbers columns of the same name, and from the sixth on at random. */
export function checkColumnName(name) {
  if (/:\d+$/.test(name)) throw new Error('expected a name of its own for each column: use AS');
  return name;
}

/**
 * Checks the names of all columns, and lets each table refuse the largest row ID: after that one,
 * SQLite draws IDs at random. Temporary triggers run before all others, and are in no snapshot.
 */
export function guardTables(db) {
  const list = (sql, ...parameters) => db.prepare(sql).all(parameters);
  for (const { name } of list('SELECT name FROM sqlite_temp_schema')) {
    db.exec(`DROP TRIGGER temp.${name}`);
  }
  for (const [at, { name, hasRowID }] of list(TABLES).entries()) {
    for (const column of list('SELECT name FROM pragma_table_xinfo(?)', name)) {
      checkColumnName(column.name);
    }
    if (!hasRowID) continue;
    const refusal = `ON main.${quoted(name)} WHEN new._rowid_ = ${2n ** 63n - 1n}
      BEGIN SELECT RAISE(ABORT, 'expected a row ID below 2^63 - 1'); END`;
    db.exec(`CREATE TEMP TRIGGER _machine_insert_${at} AFTER INSERT ${refusal};
      CREATE TEMP TRIGGER _machine_update_${at} BEFORE UPDATE ${refusal}`);
  }
}

/** True if every replica gets this error; false for a full or failing disk, or a lack of memory. */
export function isFaultOfStatement(error) {
  if (!(error instanceof Database.SqliteError)) return error.message !== 'Out of memory';
  return /^SQLITE_(ERROR|CONSTRAINT|MISMATCH|RANGE|TOOBIG)/.test(error.code);
}
