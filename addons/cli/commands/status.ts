import { stat } from 'node:fs/promises';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { QUORATE } from '../../../internal/text.ts';
import { nullIfMissing } from '../../../store/internal.ts';
import { adviceText } from '../../admin/diagnosis/advice.ts';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import type { Health } from '../../admin/diagnosis/diagnosis-types.ts';
import { RUNBOOKS } from '../../admin/runbooks.ts';
import { assertNotURL, isAddress } from '../../admin/stored/data-paths.ts';
import {
  Connection,
  type ConnectionFlags,
  flagsReminder,
  withConnectionFlags,
} from '../connection.ts';
import { directoryFinding, NO_FAILURE } from '../status/directory.ts';
import { findingJSON, statusJSON } from '../status/json.ts';
import { findingLines, statusLines } from '../status/lines.ts';
import { collectHealth } from '../survey.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { formatJSON } from '../terminal/format.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { addSubcommand, type Program } from './subcommand.ts';

const WATCH_INTERVAL_MS = 1000;
const IF_LOST = `do: check the path, or see ${RUNBOOKS.lostDisk}`;
const EXITS: Record<Health, Exit> = {
  HEALTHY: Exit.Success,
  'AT RISK': Exit.Problem,
  DOWN: Exit.NoWrites,
  UNKNOWN: Exit.CannotRun,
};

interface Flags extends ConnectionFlags {
  readonly watch?: boolean;
  readonly json?: boolean;
}

async function showDirectory(directory: string, flags: Flags, terminal: Terminal): Promise<Exit> {
  if (flags.watch) throw new Failure(Exit.CannotRun, '--watch needs an address, got a directory');
  const finding = await directoryFinding(directory);
  const lines = flags.json
    ? [formatJSON(findingJSON(finding))]
    : findingLines(finding, terminal.style);
  terminal.print(lines.join('\n'), 'verbatim');
  return finding.code === NO_FAILURE ? Exit.Success : Exit.Problem;
}

/** Calls `show` repeatedly until Ctrl-C or until stdout closes. Returns the last result. */
async function watch(show: () => Promise<Exit>): Promise<Exit> {
  const ended = new AbortController();
  const end = (): void => ended.abort();
  process.once('SIGINT', end);
  process.stdout.on('error', end);
  try {
    for (;;) {
      const exit = await show();
      if (!(await sleep(WATCH_INTERVAL_MS, true, ended).catch(() => false))) return exit;
    }
  } finally {
    process.off('SIGINT', end);
    process.stdout.off('error', end);
  }
}

function showCluster(address: string, flags: Flags, terminal: Terminal): Promise<Exit> {
  return Connection.use(flags, (connection) => {
    const show = async (): Promise<Exit> => {
      const diagnosis = diagnoseCluster(await collectHealth(connection, address));
      const lines = flags.json
        ? [formatJSON(statusJSON(diagnosis))]
        : statusLines(diagnosis, terminal.style);
      const advice = diagnosis.findings.flatMap((finding) => finding.advice.map(adviceText)).join();
      if (!flags.json && advice.includes(QUORATE)) lines.push(...flagsReminder(flags));
      if (flags.watch && !flags.json) {
        terminal.clear?.();
        lines.push('', terminal.style('dim', new Date(diagnosis.timeMs).toISOString()), '');
      }
      terminal.print(lines.join('\n'), 'verbatim');
      return EXITS[diagnosis.health];
    };
    return flags.watch ? watch(show) : show();
  });
}

/** Adds `quorate status`. */
export function addStatus({ command, terminal, exit }: Program): void {
  const description = 'show cluster health and suggested fixes, or why a server stopped';
  const examples = ['status 10.0.0.1:7400', 'status /data'] as const;
  withConnectionFlags(addSubcommand(command, 'status <address|dir>', description, ...examples))
    .option('--watch', 'refresh every second until Ctrl-C')
    .option('--json', 'print one line of JSON')
    .action(async (target: string, flags: Flags) => {
      assertNotURL(target);
      const found = isAddress(target) ? null : await stat(target).catch(nullIfMissing);
      const isDirectory = found?.isDirectory() === true;
      if (!isDirectory && !isAddress(target)) {
        const what = found === null ? `does not exist\n${IF_LOST}` : 'is a file';
        const text = `expected host:port or a data directory, got ${target}, which ${what}`;
        throw new Failure(Exit.CannotRun, text);
      }
      exit(await (isDirectory ? showDirectory : showCluster)(target, flags, terminal));
    });
}
