import { statSync } from 'node:fs';
import process from 'node:process';
import { printable } from '../../../internal/text.ts';
import { asError, hasCode } from '../../../raft/internal.ts';
import { readArchive } from '../../admin/archive/archive.ts';
import { readArchiveFile } from '../../admin/archive/archive-file.ts';
import { assertNotBareHost, isAddress } from '../../admin/stored/data-paths.ts';
import { MAX_TOKEN } from '../../replica/backup/restore-replica.ts';
import { download, identifyServer } from '../backup/download.ts';
import { backUp } from '../backup/from-disk.ts';
import { formatBackup, inspect } from '../backup/inspect.ts';
import { assertNotTTY, isStandardOutput, isStream, readStream, withFile } from '../backup/pipes.ts';
import { restoreCluster } from '../backup/restore-cluster.ts';
import { restoreDirectory } from '../backup/restore-directory.ts';
import { Connection, withConnectionFlags } from '../connection.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { requireConfirmation, type Terminal } from '../terminal/terminal.ts';
import { warnIfRootOwned } from './owner.ts';
import { addSubcommand, integerFlag, type Program } from './subcommand.ts';

/** Awaits `work`, and turns a corrupt backup error into exit code 1. */
async function failOnCorruption<T>(file: string, advice: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!hasCode(error, 'ERR_INVALID_BACKUP') && !hasCode(error, 'ERR_MALFORMED_SNAPSHOT'))
      throw error;
    throw new Failure(Exit.Problem, `${file}: ${printable(asError(error).message)}\n${advice}`);
  }
}

async function checkDestination(file: string, terminal: Terminal, flags: { yes?: boolean }) {
  if (isStandardOutput(file)) assertNotTTY(process.stdout);
  if (isStream(file)) return;
  const found = statSync(file, { throwIfNoEntry: false });
  if (found?.isFile() === false) {
    const text = `cannot write the backup to ${file}: it is neither a regular file nor a pipe`;
    throw new Failure(Exit.CannotRun, text);
  }
  if (found === undefined || flags.yes) return;
  terminal.note(`${file} exists.`);
  await requireConfirmation(terminal, flags, 'Replace it?');
}

/** Adds `quorate backup`. */
export function addBackup({ command, terminal }: Program): void {
  const subcommand = addSubcommand(
    command,
    'backup <address|dir> <file>',
    'back up a running cluster, or the newest snapshot in a data directory',
    'backup 10.0.0.1:7400 monday.tar.gz',
    'backup 10.0.0.1:7400 - | aws s3 cp - s3://backups/monday.tar.gz',
    'backup /data monday.tar.gz',
  );
  withConnectionFlags(subcommand)
    .option(
      '--stale',
      'skip the leader, or a lost snapshot in a directory; the backup may be stale',
    )
    .option('-y, --yes', 'replace the file if it exists')
    .action(async (source, file, flags) => {
      assertNotBareHost(source);
      await checkDestination(file, terminal, flags);
      const line = isAddress(source)
        ? await Connection.use(flags, async (connection) => {
            const server = await identifyServer(connection, { id: '', address: source });
            return download(connection, server, file, flags.stale === true);
          })
        : await backUp(source, file, flags.stale === true);
      if (isStandardOutput(file)) terminal.note(line);
      else terminal.print(line);
    });
}

/** Adds `quorate restore`. */
export function addRestore({ command, terminal }: Program): void {
  const subcommand = addSubcommand(
    command,
    'restore <file> <address|dir>',
    'replace the state of running Raft nodes, or seed a new replica cluster',
    'restore monday.tar.gz 10.0.0.1:7400',
    'restore monday.tar.gz /data',
    'restore - /data < monday.tar.gz',
  );
  withConnectionFlags(subcommand)
    .option('--from-cluster <id>', 'accept a backup from a different cluster with this ID')
    .option(
      '--save-to <file>',
      'where to save the current state (default: before-restore-TIME.tar.gz)',
    )
    .option('--skip-save', 'do not save the current state, so the restore cannot be undone')
    .option(
      '--tokens-above <n>',
      'highest fencing token in use, for replicas with incorrect clocks',
      integerFlag(0, MAX_TOKEN),
    )
    .option('-y, --yes', 'skip the confirmation prompt')
    .action(async (file, target, flags) => {
      const { tokensAbove } = flags;
      assertNotBareHost(target);
      if (tokensAbove !== undefined && isAddress(target)) {
        throw new Failure(Exit.CannotRun, '--tokens-above needs a directory, got an address');
      }
      if (flags.skipSave && flags.saveTo !== undefined) {
        throw new Failure(Exit.CannotRun, '--save-to and --skip-save cannot be used together');
      }
      const restore = async (path: string): Promise<void> => {
        if (isAddress(target)) {
          await Connection.use(flags, (open) =>
            restoreCluster(open, terminal, path, target, flags),
          );
          return;
        }
        for (const line of await restoreDirectory(path, target, tokensAbove)) terminal.print(line);
        await warnIfRootOwned(target, terminal);
      };
      await failOnCorruption(file, 'Nothing was changed.', withFile(file, restore));
    });
}

/** Adds `quorate inspect`. */
export function addInspect({ command, terminal }: Program): void {
  const description = 'verify a backup and show its age and contents';
  const examples = ['inspect monday.tar.gz', 'inspect - < monday.tar.gz'] as const;
  addSubcommand(command, 'inspect <file>', description, ...examples).action(async (file) => {
    const reading = isStream(file)
      ? readArchive(readStream(file), inspect)
      : readArchiveFile(file, inspect);
    const backup = await failOnCorruption(
      file,
      'do: copy it again, or use another backup',
      reading,
    );
    for (const line of formatBackup(backup)) terminal.print(line);
  });
}
