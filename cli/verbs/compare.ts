import { compareMembers } from '../compare/collect.ts';
import { reportComparison } from '../compare/report.ts';
import { Connection, withConnectionFlags } from '../connection.ts';
import { survey } from '../survey.ts';
import { countUpTo } from '../terminal/count.ts';
import { addVerb, type Program } from './verb.ts';

/** Adds `quorate compare`. */
export function addCompare({ command, terminal, exit }: Program): void {
  const description = 'check that all servers have the same state, while writes go on';
  withConnectionFlags(addVerb(command, 'compare <address>', description, 'compare 10.0.0.1:7000'))
    .option('--wait <seconds>', 'how long to wait for a slow server', countUpTo(3600), 60)
    .action(async (address, flags) => {
      const comparison = await Connection.use(flags, async (connection) =>
        compareMembers(connection, await survey(connection, address), flags.wait * 1000),
      );
      exit(reportComparison(comparison, terminal));
    });
}
