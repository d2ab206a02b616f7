import { asError, hasCode } from '../../raft/errors.ts';
import { requestRestore } from '../backup/restore-directory.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { addVerb, type Program } from './verb.ts';

/** Adds `quorate restore`. */
export function addRestore({ command, terminal }: Program): void {
  const description = 'prepare a new cluster of replicas from a backup';
  const verb = addVerb(command, 'restore <file> <dir>', description, 'restore backup.snap /data');
  verb.action(async (backup, directory) => {
    try {
      for (const line of await requestRestore(backup, directory)) terminal.print(line);
    } catch (error) {
      const isBad = hasCode(error, 'ERR_BAD_BACKUP') || hasCode(error, 'ERR_MALFORMED_SNAPSHOT');
      if (!isBad) throw error;
      const text = `${backup}: ${asError(error).message}\nNothing was changed.`;
      throw new Failure(Exit.Problem, text);
    }
  });
}
