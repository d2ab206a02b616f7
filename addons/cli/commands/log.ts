import { stat } from 'node:fs/promises';
import { humanizeCount } from '../../../internal/text.ts';
import { isEntryName } from '../../../raft/internal.ts';
import type { EntryExcerpt, LogPage } from '../../admin/requests/read-log.ts';
import { Connection, type ConnectionFlags, withConnectionFlags } from '../connection.ts';
import { CorruptSourceError } from '../import/source-file.ts';
import { InvalidArgumentError, Option } from '../libraries.ts';
import { describeEntry } from '../log/describe-entry.ts';
import { type Selection, selectFromDirectory, selectFromServer } from '../log/select-entries.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { formatJSON, formatTable } from '../terminal/format.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { addSubcommand, integerFlag, type Program } from './subcommand.ts';

const DEFAULT_ENTRIES = 20;
const MAX_ENTRIES = 1000;
/** Maximum characters per entry: in a table row, and with `--entry` or `--json`. */
const ROW_LENGTH = 120;
const FULL_LENGTH = 10_000;

interface LogFlags extends ConnectionFlags {
  readonly from?: number;
  readonly last?: number;
  readonly entry?: string;
  readonly json?: boolean;
}

function parseName(text: string): string {
  const name = text.replace(/^entry=/, '');
  if (isEntryName(name)) return name;
  throw new InvalidArgumentError('Expected INDEX@TERM:CHECKSUM, such as 812@4:9f2c01aa.');
}

function selectionOf({ from, last = DEFAULT_ENTRIES, entry }: LogFlags): Selection {
  if (entry !== undefined) return { from: Number.parseInt(entry, 10), count: 1 };
  return from === undefined ? { from: null, count: last } : { from, count: MAX_ENTRIES };
}

async function select(source: string, flags: LogFlags, onCorruption: (text: string) => void) {
  const selection = selectionOf(flags);
  const isAddress = /:\d+$/.test(source) && (await stat(source).catch(() => null)) === null;
  if (isAddress) return Connection.use(flags, (open) => selectFromServer(open, source, selection));
  try {
    return await selectFromDirectory(source, selection, onCorruption);
  } catch (error) {
    throw error instanceof CorruptSourceError ? new Failure(Exit.Problem, error.message) : error;
  }
}

function formatBounds({ firstIndex, lastIndex }: LogPage): string {
  if (lastIndex === 0) return 'The log is empty.';
  return `The log contains entries ${humanizeCount(firstIndex)} to ${humanizeCount(lastIndex)}.`;
}

function assertHasEntry(page: LogPage, name: string): void {
  const [found] = page.entries;
  if (found?.name === name) return;
  const isAtIndex = found?.index === Number.parseInt(name, 10);
  const instead = isAtIndex ? `At that index it has ${found?.name}.` : formatBounds(page);
  throw new Failure(Exit.Problem, `This server does not have the entry ${name}. ${instead}`);
}

function summarizeEntry(entry: EntryExcerpt, maxLength: number) {
  const { index, term, name, timeMs, sizeBytes } = entry;
  const time = timeMs === null ? null : new Date(timeMs).toJSON();
  return { index, term, name, time, sizeBytes, ...describeEntry(entry, maxLength) };
}

function print(page: LogPage, isCorrupt: boolean, flags: LogFlags, terminal: Terminal): void {
  const maxLength = flags.json || flags.entry !== undefined ? FULL_LENGTH : ROW_LENGTH;
  const entries = page.entries.map((entry) => summarizeEntry(entry, maxLength));
  // Unreadable entries may lie beyond either end of the readable ones.
  const bounds = isCorrupt ? { firstIndex: null, lastIndex: null } : page;
  if (flags.json) return terminal.print(formatJSON({ ...bounds, entries }, 2), 'verbatim');
  const rows = entries.map(({ name, time, kind }) => [name, time ?? '-', kind]);
  const [head = '', ...lines] = formatTable([['index@term:checksum', 'time', 'kind'], ...rows]);
  // Keep the content out of the table, which would pad every row to the longest.
  const width = Math.max(head.length, ...lines.map(({ length }) => length));
  if (entries.length > 0) terminal.print(`${head.padEnd(width)}  content`);
  for (const [at, line] of lines.entries()) {
    terminal.print(`${line.padEnd(width)}  ${entries[at]?.content}`.trimEnd());
  }
  if (flags.entry !== undefined) return;
  const end = entries.at(-1)?.index ?? page.lastIndex;
  const extent = isCorrupt ? 'Part of the log is unreadable.' : formatBounds(page);
  terminal.note(extent + (end < page.lastIndex ? ` Continue with --from ${end + 1}.` : ''));
}

/** Adds `quorate log`. */
export function addLog({ command, terminal, exit }: Program): void {
  const description = 'show log entries from a server or a data directory (quorate or Go)';
  const examples = ['log 10.0.0.1:7400 --last 50', 'log /data --entry 812@4:9f2c01aa'] as const;
  const from = new Option('--from <index>', `up to ${MAX_ENTRIES} entries starting at this index`);
  const last = new Option('--last <count>', `the newest entries (default: ${DEFAULT_ENTRIES})`);
  withConnectionFlags(addSubcommand(command, 'log <address|dir>', description, ...examples))
    .addOption(from.argParser(integerFlag(1, Number.MAX_SAFE_INTEGER)).conflicts(['last', 'entry']))
    .addOption(last.argParser(integerFlag(1, MAX_ENTRIES)).conflicts('entry'))
    .option(
      '--entry <name>',
      'show one entry, given the entry= value from an apply error',
      parseName,
    )
    .option('--json', 'print JSON')
    .action(async (source: string, flags: LogFlags) => {
      let isCorrupt = false;
      const page = await select(source, flags, (text) => {
        isCorrupt = true;
        terminal.note(text);
        exit(Exit.Problem);
      });
      if (flags.entry !== undefined) assertHasEntry(page, flags.entry);
      print(page, isCorrupt, flags, terminal);
    });
}
