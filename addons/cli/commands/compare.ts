import { compareMembers } from '../compare/collect.ts';
import { reportComparison } from '../compare/report.ts';
import { Connection, withConnectionFlags } from '../connection.ts';
import { survey } from '../survey.ts';
import { addSubcommand, integerFlag, type Program } from './subcommand.ts';

/** Adds `quorate compare`. */
export function addCompare({ command, terminal, exit }: Program): void {
  const description = 'check that all servers have the same state at one log index';
  withConnectionFlags(
    addSubcommand(command, 'compare <address>', description, 'compare 10.0.0.1:7400'),
  )
    .option('--wait <seconds>', 'how long to wait for a slow server', integerFlag(1, 3600), 60)
    .action(async (address, flags) => {
      const comparison = await Connection.use(flags, (connection) =>
        compareMembers(connection, () => survey(connection, address), flags.wait * 1000),
      );
      exit(reportComparison(comparison, terminal, flags));
    });
}
