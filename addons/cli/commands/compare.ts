import { setTimeout as sleep } from 'node:timers/promises';
import { compareMembers } from '../compare/collect.ts';
import { type Comparison, reportComparison } from '../compare/report.ts';
import { Connection, withConnectionFlags } from '../connection.ts';
import { survey } from '../survey.ts';
import { addSubcommand, integerFlag, type Program } from './subcommand.ts';

const FIRST_PAUSE_MS = 250;

/** Retries while a server is busy writing a snapshot. The total backoff is under `waitMs`. */
async function compareWithRetry(
  connection: Connection,
  address: string,
  waitMs: number,
): Promise<Comparison> {
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs *= 2) {
    const comparison = await compareMembers(connection, await survey(connection, address), waitMs);
    if (!comparison.wasBusy || 2 * pauseMs > waitMs) return comparison;
    await sleep(pauseMs);
  }
}

/** Adds `quorate compare`. */
export function addCompare({ command, terminal, exit }: Program): void {
  const description = 'check that all servers have the same state at one log index';
  withConnectionFlags(
    addSubcommand(command, 'compare <address>', description, 'compare 10.0.0.1:7400'),
  )
    .option('--wait <seconds>', 'how long to wait for a slow server', integerFlag(1, 3600), 60)
    .action(async (address, flags) => {
      const comparison = await Connection.use(flags, (connection) =>
        compareWithRetry(connection, address, flags.wait * 1000),
      );
      exit(reportComparison(comparison, terminal, flags));
    });
}
