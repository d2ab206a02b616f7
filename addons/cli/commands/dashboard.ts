import process from 'node:process';
import { Connection, withConnectionFlags } from '../connection.ts';
import { addSubcommand, integerFlag, type Program } from './subcommand.ts';

const REJECTION_NOTE_INTERVAL_MS = 60_000;

/** Adds `quorate dashboard`. */
export function addDashboard({ command, terminal }: Program): void {
  const description = 'serve a web dashboard for the cluster on localhost';
  const example = 'dashboard 10.0.0.1:7400';
  withConnectionFlags(addSubcommand(command, 'dashboard <address>', description, example))
    .option('--port <number>', 'HTTP port (default: any free port)', integerFlag(0, 65_535))
    .option('--allow-changes', 'enable leadership transfer, snapshots and server removal')
    .action(async (address, flags) => {
      const { port = 0, allowChanges: allowsChanges = false } = flags;
      // Importing node:http also loads undici, which would slow the start of every command.
      const { runDashboard } = await import('../dashboard/dashboard.ts');
      const stop = new AbortController();
      const onInterrupt = (): void => stop.abort();
      const onListening = (url: string): void => {
        terminal.print(url);
        const access = allowsChanges ? 'view and modify' : 'view';
        terminal.note(`Open this link. It lets anyone on this machine ${access} the cluster.`);
        terminal.note('Press Ctrl-C to stop the dashboard.');
      };
      let notedMs = Number.NEGATIVE_INFINITY;
      const onRejectedToken = (): void => {
        if (performance.now() < notedMs + REJECTION_NOTE_INTERVAL_MS) return;
        notedMs = performance.now();
        terminal.note('warning: rejected an incorrect token, perhaps from a tab with an old link');
      };
      const { signal } = stop;
      const options = { address, port, allowsChanges, signal, onListening, onRejectedToken };
      process.once('SIGINT', onInterrupt);
      try {
        await Connection.use(flags, (connection) => runDashboard(connection, options));
      } finally {
        process.off('SIGINT', onInterrupt);
      }
    });
}
