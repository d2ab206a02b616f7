import { failOnDamage } from '../backup/damage.ts';
import { withFile } from '../backup/pipes.ts';
import { restoreCluster } from '../backup/restore-cluster.ts';
import { requestRestore } from '../backup/restore-directory.ts';
import { Connection, withConnectionFlags } from '../connection.ts';
import { isAddress, refuseBareHost } from '../places.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { addVerb, type Program, wholeFlag } from './verb.ts';

/** Leaves as many safe integers for later tokens. */
const MAX_TOKEN = 2 ** 52;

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
      wholeFlag(0, MAX_TOKEN),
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
          for (const line of await requestRestore(path, target, tokensAbove)) terminal.print(line);
      };
      await failOnDamage(file, 'Nothing was changed.', withFile(file, restore));
    });
}
