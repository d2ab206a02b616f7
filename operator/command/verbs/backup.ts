import { statSync } from 'node:fs';
import { download, reach } from '../backup/download.ts';
import { backUp } from '../backup/from-disk.ts';
import { PIPE } from '../backup/pipes.ts';
import { Connection, withConnectionFlags } from '../connection.ts';
import { isAddress, refuseBareHost } from '../places.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { expectYes } from '../terminal/terminal.ts';
import { addVerb, type Program } from './verb.ts';

/** Adds `quorate backup`. */
export function addBackup({ command, terminal }: Program): void {
  const verb = addVerb(
    command,
    'backup <address|dir> <file>',
    'save the state of a running cluster, or copy the newest snapshot from a disk',
    'backup 10.0.0.1:7000 monday.tar.gz',
    'backup 10.0.0.1:7000 - | aws s3 cp - s3://backups/monday.tar.gz',
    'backup /data /backups/monday',
  );
  withConnectionFlags(verb)
    .option('--stale', 'ask no leader: save what this server has, which may lack writes')
    .option('-y, --yes', 'replace the file if it exists')
    .action(async (source, file, flags) => {
      refuseBareHost(source);
      if (file === PIPE && !isAddress(source)) {
        throw new Failure(Exit.CouldNotAsk, `"${PIPE}" needs an address, got ${source}`);
      }
      if (!isAddress(source)) return terminal.print(await backUp(source, file));
      if (file !== PIPE && !flags.yes && statSync(file, { throwIfNoEntry: false })?.isFile()) {
        terminal.note(`${file} exists.`);
        await expectYes(terminal, flags, 'Replace it?');
      }
      const line = await Connection.use(flags, async (connection) => {
        const server = await reach(connection, { id: '', address: source });
        return download(connection, server, file, flags.stale === true);
      });
      if (file === PIPE) terminal.note(line);
      else terminal.print(line);
    });
}
