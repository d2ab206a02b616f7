import { MAX_TOKEN } from '../../../replica/backup/restore-replica.ts';
import { isAddress, refuseBareHost } from '../../stored/places.ts';
import { failOnDamage } from '../backup/damage.ts';
import { withFile } from '../backup/pipes.ts';
import { restoreCluster } from '../backup/restore-cluster.ts';
import { restoreDirectory } from '../backup/restore-directory.ts';
import { Connection, withConnectionFlags } from '../connection.ts';
import { InvalidArgumentError } from '../libraries.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { addVerb, type Program } from './verb.ts';

function tokenOf(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= MAX_TOKEN) return Number(text);
  throw new InvalidArgumentError(`expected a whole number up to ${MAX_TOKEN}`);
}

/** Adds `quorate restore`. */
export function addRestore({ command, terminal }: Program): void {
  const verb = addVerb(
    command,
    'restore <file> <address|dir>',
    'replace the state of running plain nodes, or prepare a new cluster of replicas',
    'restore monday.tar.gz 10.0.0.1:7000',
    'restore monday.tar.gz /data',
    'restore - /data < monday.tar.gz',
  );
  withConnectionFlags(verb)
    .option('--from-cluster <id>', 'accept a backup of this other cluster')
    .option(
      '--save-to <file>',
      'where the present state goes (default: before-restore-TIME.tar.gz)',
    )
    .option(
      '--tokens-above <n>',
      'for replicas with wrong clocks: the highest token in use',
      tokenOf,
    )
    .option('-y, --yes', 'do not ask')
    .action(async (file, target, flags) => {
      const { tokensAbove } = flags;
      refuseBareHost(target);
      if (tokensAbove !== undefined && isAddress(target)) {
        throw new Failure(Exit.CouldNotAsk, '--tokens-above needs a directory, got an address');
      }
      const restore = async (path: string): Promise<void> => {
        if (isAddress(target)) {
          await Connection.use(flags, (open) =>
            restoreCluster(open, terminal, path, target, flags),
          );
        } else
          for (const line of await restoreDirectory(path, target, tokensAbove))
            terminal.print(line);
      };
      await failOnDamage(file, 'Nothing was changed.', withFile(file, restore));
    });
}
