/** Which SQL does the same on every replica. */
import Database from 'better-sqlite3';

/** Not COMMIT, PRAGMA, ATTACH or VACUUM: they act outside the transaction. */
const STATEMENT = /^\s*(SELECT|WITH|INSERT|REPLACE|UPDATE|DELETE|CREATE|ALTER|DROP)\b/i;
const REFUSED_WORDS = [
  [/\b(ROLLBACK|DEFERRED)\b/i, 'it could fail the other commands of the batch'],
  [/\b(TEMP|TEMPORARY|VIRTUAL|AUTOINCREMENT)\b/i, 'snapshots would lack its state'],
  [/\b(sqlite_\w+|pragma_\w+|fts\d\w+|dbstat)\b/i, 'it differs between replicas'],
  [/\b(_position|_rowid_)\b/i, 'the state machine needs this name'],
];
/** They read the clock, the time zone, random numbers, or what the connection did before. */
const UNSTABLE_FUNCTIONS = `random randomblob changes total_changes last_insert_rowid
  current_date current_time current_timestamp date time datetime julianday unixepoch strftime
  timediff`.split(/\s+/);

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

/** True if every replica gets this error; false for a full or failing disk, or a lack of memory. */
export function isFaultOfStatement(error) {
  if (!(error instanceof Database.SqliteError)) return error.message !== 'Out of memory';
  return /^SQLITE_(ERROR|CONSTRAINT|MISMATCH|RANGE|TOOBIG)/.test(error.code);
}
