import { asError, hasCode } from '../../../raft/internal.ts';
import { findDataPaths } from '../../admin/stored/data-paths.ts';
import { withConnectionFlags } from '../connection.ts';
import { recover } from '../recover.ts';
import { assertSeparateCopy } from '../separate-copy.ts';
import { refusal } from '../terminal/exit.ts';
import { warnIfRootOwned } from './owner.ts';
import { addSubcommand, type Program } from './subcommand.ts';

/** Adds `quorate recover`. */
export function addRecover({ command, terminal }: Program): void {
  const description = 'form a new cluster from one stopped server after permanent quorum loss';
  withConnectionFlags(addSubcommand(command, 'recover <dir>', description, 'recover /data'))
    .option('-y, --yes', 'confirm that unreachable members are permanently lost')
    .option('--accept-data-loss <cluster-id>', 'recover even if a snapshot is corrupt or missing')
    .option('--copy', 'the directory is a copy: do not contact the original cluster')
    .option('--cancel', 'cancel a pending recovery before the next start')
    .option('--dry-run', 'run the checks without prompting or changing anything')
    .action(async (directory, flags) => {
      if (flags.copy) await assertSeparateCopy(directory, await findDataPaths(directory));
      const wasPending = await recover(directory, flags, terminal).catch((error: unknown) => {
        if (!hasCode(error, 'ERR_STORE_LOCKED')) throw error;
        const tooLate =
          'if the server has started, it is too late to cancel: do not stop it for this';
        throw refusal(asError(error).message, flags.cancel ? tooLate : 'stop the server first');
      });
      if (flags.dryRun) {
        const pending = `${wasPending ? 'a' : 'no'} recovery is pending`;
        terminal.print(`ok: the checks passed, and nothing was changed; ${pending}`);
      } else {
        await warnIfRootOwned(directory, terminal);
      }
    });
}
