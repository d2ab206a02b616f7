import { readFileSync } from 'node:fs';
import { RaftError } from '../../internal/raft-error.ts';

/** Files that a server needs for itself: those of Node, its data, and connections to others. */
const OWN_FILES = 52;
/** With fewer, members could not reach each other while other clients hold connections. */
const MIN_OPEN_FILES = 76;

/** Files that a process may open, sockets included; `Infinity` where the system does not tell. */
function maxOpenFiles(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'latin1');
    return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Throws `ERR_OPEN_FILES` if this process may open too few files for a server. */
export function checkOpenFiles(): void {
  const files = maxOpenFiles();
  if (files >= MIN_OPEN_FILES) return;
  throw new RaftError(
    'ERR_OPEN_FILES',
    `expected that this process may open ${MIN_OPEN_FILES} files or more, got ${files}: ` +
      'raise the limit (ulimit -n)',
  );
}

/**
 * How many incoming connections one port may have: half of the files that this process may open and
 * does not need itself. The other half is for the port of the application.
 */
export function maxIncomingConnections(): number {
  return Math.floor((maxOpenFiles() - OWN_FILES) / 2);
}
