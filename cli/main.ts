#!/usr/bin/env node
/**
 * `npx quorate verify DIR` says whether the data directory of a node that does not run is whole;
 * `npx quorate backup DIR TARGET` copies the newest snapshot of a node that may run;
 * `npx quorate recover DIR` makes a new cluster of a server whose majority is lost;
 * `npx quorate restore FILE DIR` prepares a new cluster of replicas from a backup;
 * `npx quorate import FROM TO` converts the directory of a Go server. Ends with 0 when all is well,
 * with 1 when data are damaged, with 2 when it could not do what it was asked.
 */
import process from 'node:process';
import { RaftError } from '../internal/raft-error.ts';
import { asError, hasCode } from '../raft/errors.ts';
import { backUp } from './backup.ts';
import { isSystemError } from './findings.ts';
import { importDirectory } from './import/import.ts';
import { DamagedSource } from './import/source-file.ts';
import { NotADataDirectory } from './places.ts';
import { recover } from './recover.ts';
import { requestRestore } from './restore.ts';
import { verify } from './verify.ts';

const USAGE =
  'usage: quorate verify DIR | quorate backup DIR TARGET | quorate import FROM TO | ' +
  'quorate restore FILE DIR | quorate recover DIR';
const HELP = `${USAGE}

verify   Says whether the data directory of a node that does not run is whole, and what to do if it
         is not. It changes nothing.
backup   Copies the newest snapshot of a node into TARGET. The node may run. To have all that was
         written so far, let it take a snapshot first: raft.snapshot().
restore  Checks a backup of replicas (a file, or the TARGET of backup), and leaves it in the empty
         directory DIR. The replica that starts there makes a new cluster of it.
import   Converts the data directory of a stopped Go server (raft-boltdb or raft-wal) into the new
         directory TO: entries, term, vote and snapshots. It changes nothing in FROM.
recover  For a cluster that has lost more than half of its servers for good. Asks the other members,
         and lets the next start of this stopped server found a new cluster with all that it has.
         --yes: silent members are lost for good. --cancel: takes the request back before that
         start. With TLS: --tls-ca FILE --tls-cert FILE --tls-key FILE [--tls-server-name NAME].

DIR has the store and the snapshots of the node in it or below it.

Ends with 0 when all is well, with 1 when the data are damaged, with 2 when it could not do what it
was asked: there are no data, they cannot be read, a node writes to them, or the arguments are
wrong.`;

const REPLACE_GO_SERVER =
  'Remove the server from the cluster, start it on an empty directory and add it again ' +
  '(docs/mixed-clusters.md).';

async function runImport(from: string, to: string): Promise<number> {
  try {
    await importDirectory(from, to, console.log);
  } catch (error) {
    if (!(error instanceof DamagedSource)) throw error;
    console.error(`${error.message}\nNothing was imported. ${REPLACE_GO_SERVER}`);
    return 1;
  }
  console.log(`ok: start the server on ${to}, and never again on ${from}`);
  return 0;
}

async function runRestore(backup: string, directory: string): Promise<number> {
  try {
    for (const line of await requestRestore(backup, directory)) console.log(line);
    return 0;
  } catch (error) {
    if (!hasCode(error, 'ERR_BAD_BACKUP') && !hasCode(error, 'ERR_MALFORMED_SNAPSHOT')) throw error;
    console.error(`${backup}: ${asError(error).message}\nNothing was changed.`);
    return 1;
  }
}

async function run(args: readonly string[]): Promise<number | null> {
  const [command, directory, target] = args;
  if (command === 'recover') return recover(args.slice(1));
  if (command === 'verify' && directory !== undefined && args.length === 2) {
    const { isGood, lines } = await verify(directory);
    for (const line of lines) console.log(line);
    return isGood ? 0 : 1;
  }
  if (directory === undefined || target === undefined || args.length !== 3) return null;
  if (command === 'import') return runImport(directory, target);
  if (command === 'restore') return runRestore(directory, target);
  if (command !== 'backup') return null;
  console.log(await backUp(directory, target));
  return 0;
}

async function main(args: readonly string[]): Promise<number> {
  if (args.some((arg) => ['--help', '-h', 'help'].includes(arg))) {
    console.log(HELP);
    return 0;
  }
  try {
    const code = await run(args);
    if (code !== null) return code;
    console.error(`${USAGE}, got ${args.length === 0 ? 'nothing' : args.join(' ')}`);
  } catch (error) {
    const isExpected =
      error instanceof NotADataDirectory || error instanceof RaftError || isSystemError(error);
    console.error(isExpected ? asError(error).message : asError(error).stack);
  }
  return 2;
}

process.exitCode = await main(process.argv.slice(2));
