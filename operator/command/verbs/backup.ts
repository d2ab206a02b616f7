import { statSync } from 'node:fs';
import process from 'node:process';
import { isAddress, refuseBareHost } from '../../stored/places.ts';
import { download, reach } from '../backup/download.ts';
import { backUp } from '../backup/from-disk.ts';
import { expectPipe, PIPE } from '../backup/pipes.ts';
import { Connection, withConnectionFlags } from '../connection.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { expectYes, type Terminal } from '../terminal/terminal.ts';
import { addVerb, type Program } from './verb.ts';

async function expectPlaceFor(file: string, terminal: Terminal, flags: { yes?: boolean }) {
  if (file === PIPE) return expectPipe(process.stdout);
  const found = statSync(file, { throwIfNoEntry: false });
  // The rename at the end would replace a device such as /dev/stdout.
  if (found?.isFile() === false) {
    const text = `expected the name of a file or "${PIPE}", got ${file}, which is no file`;
    throw new Failure(Exit.CouldNotAsk, text);
  }
  if (found === undefined || flags.yes) return;
  terminal.note(`${file} exists.`);
  await expectYes(terminal, flags, 'Replace it?');
}

/** Adds `quorate backup`. */
export function addBackup({ command, terminal }: Program): void {
  const verb = addVerb(
    command,
    'backup <address|dir> <file>',
    'save the state of a running cluster, or the newest snapshot on a disk',
    'backup 10.0.0.1:7000 monday.tar.gz',
    'backup 10.0.0.1:7000 - | aws s3 cp - s3://backups/monday.tar.gz',
    'backup /data monday.tar.gz',
  );
  withConnectionFlags(verb)
    .option('--stale', 'ask no leader: save what this server has, which may lack writes')
    .option('-y, --yes', 'replace the file if it exists')
    .action(async (source, file, flags) => {
      refuseBareHost(source);
      await expectPlaceFor(file, terminal, flags);
      const line = isAddress(source)
        ? await Connection.use(flags, async (connection) => {
            const server = await reach(connection, { id: '', address: source });
            return download(connection, server, file, flags.stale === true);
          })
        : await backUp(source, file);
      if (file === PIPE) terminal.note(line);
      else terminal.print(line);
    });
}
