import { backUp } from '../backup/copy-snapshot.ts';
import { addVerb, type Program } from './verb.ts';

/** Adds `quorate backup`. */
export function addBackup({ command, terminal }: Program): void {
  const description = 'copy the newest snapshot of a server';
  const verb = addVerb(command, 'backup <dir> <target>', description, 'backup /data /backups');
  verb.action(async (directory, target) => terminal.print(await backUp(directory, target)));
}
