import { type Server, type ServerID, ServerSuffrage } from '../../../index.ts';
import { cliCommand } from '../../../internal/shell-command.ts';
import { humanizeCount, printable } from '../../../internal/text.ts';
import type { Digest } from '../../admin/compare/digest.ts';
import { labelAdvice } from '../../admin/diagnosis/advice.ts';
import { RUNBOOKS } from '../../admin/runbooks.ts';
import { describeMachine } from '../../replica/commands/version-table.ts';
import { type ConnectionFlags, flagsReminder } from '../connection.ts';
import { Exit } from '../terminal/exit.ts';
import { formatTable } from '../terminal/format.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { type Difference, reorderedMachines } from './differences.ts';

const MAX_ROWS = 30;
const FIX_CODE_ADVICE =
  'do: fix the code first: apply() and snapshot() must be deterministic (no clock, randomness or external state)';

/** The result of comparing all members at one log index. */
export interface Comparison {
  readonly index: number;
  readonly isReplica: boolean;
  readonly leader: ServerID;
  readonly members: readonly Server[];
  readonly digests: ReadonlyMap<ServerID, Digest>;
  /** Why a member was not compared. */
  readonly skipped: ReadonlyMap<ServerID, string>;
  /** The servers with the same state, the largest group first. */
  readonly groups: readonly (readonly ServerID[])[];
  readonly differences: readonly Difference[];
  /** True if `differences` is incomplete. */
  readonly hasMore: boolean;
}

interface Finding {
  readonly word: 'SAME' | 'DIFFERENT' | 'WARNING' | 'INCOMPLETE';
  readonly text: string;
  readonly exit: Exit;
  readonly details: readonly string[];
}

const COLORS = {
  SAME: 'green',
  DIFFERENT: 'red',
  WARNING: 'yellow',
  INCOMPLETE: 'yellow',
} as const;

const joinIDs = (ids: readonly ServerID[]): string => ids.join(', ');
const formatMachineName = (name: string): string => printable(describeMachine(name));

function itemLines({ differences, hasMore }: Comparison): string[] {
  const shown = differences
    .toSorted((a, b) => a.machine.localeCompare(b.machine) || a.text.localeCompare(b.text))
    .slice(0, MAX_ROWS);
  const tables = [...new Set(shown.map(({ machine }) => machine))].flatMap((machine) => {
    const rows = shown
      .filter((one) => one.machine === machine)
      .map(({ text, holders }) => {
        const on = holders.map(
          ({ ids, count }) => joinIDs(ids) + (count > 1 ? ` (${count}x)` : ''),
        );
        return [joinIDs(on), text];
      });
    return ['', ...formatTable([['only on', `item of ${formatMachineName(machine)}`], ...rows])];
  });
  const isTruncated = hasMore || differences.length > shown.length;
  return isTruncated ? [...tables, 'Further differences are not shown.'] : tables;
}

function divergenceOf(comparison: Comparison): Finding {
  const { groups, members, leader } = comparison;
  // Only voters count: a majority must keep their data while the rest are reset.
  const voters = members.filter(({ suffrage }) => suffrage === ServerSuffrage.Voter);
  const votersIn = (group: readonly ServerID[]) => voters.filter(({ id }) => group.includes(id));
  const majority = groups.find((group) => votersIn(group).length > voters.length / 2) ?? [];
  const [good] = votersIn(majority);
  const found = { word: 'DIFFERENT', exit: Exit.Problem } as const;
  const details = [...itemLines(comparison), '', FIX_CODE_ADVICE];
  if (good !== undefined) {
    const diverged = groups.filter((group) => group !== majority).flat();
    const names = joinIDs(diverged.map((id) => (id === leader ? `${id} (the leader)` : id)));
    const verb = diverged.length > 1 ? 'differ' : 'differs';
    const text = `${names} ${verb} from the majority (${joinIDs(majority)}).`;
    const advice = [
      `save the state of the majority: ${cliCommand('backup', good.address, 'majority.snap')}`,
      `to replace the data of ${joinIDs(diverged)}, follow ${RUNBOOKS.divergedState}`,
    ];
    return { ...found, text, details: [...details, ...advice.map(labelAdvice)] };
  }
  const text = groups.every((group) => group.length === 1)
    ? `All servers differ (${joinIDs(groups.flat())}): there is no majority.`
    : `No state has a majority: ${groups.map(joinIDs).join(' vs ')}.`;
  details.push(labelAdvice(`keep the data of every server, and follow ${RUNBOOKS.divergedState}`));
  return { ...found, text, details };
}

function findingOf(comparison: Comparison): Finding {
  const { groups, skipped } = comparison;
  const digests = [...comparison.digests.values()];
  const isRaw = digests.some(({ bytes }) => bytes !== null);
  if (groups.length > 1 && !isRaw) return divergenceOf(comparison);
  if (groups.length > 1) {
    const text = `The snapshot bytes differ: ${groups.map(joinIDs).join(' vs ')}.`;
    const details = [
      'The states may still be equal: this state machine writes raw bytes, not items.',
      'do: check that its snapshot has a fixed order, or use typedFSM(), whose items are compared',
    ];
    return { word: 'WARNING', text, exit: Exit.CannotRun, details };
  }
  const [same = []] = groups;
  const details = reorderedMachines(digests).map(
    (name) =>
      `warning: ${formatMachineName(name)} has the same items in a different order on some servers`,
  );
  const text =
    same.length > 1
      ? `${joinIDs(same)} have the same state.`
      : 'Fewer than two servers were compared.';
  const exit = skipped.size > 0 ? Exit.CannotRun : Exit.Success;
  if (skipped.size > 0) return { word: 'INCOMPLETE', text, exit, details };
  return { word: 'SAME', text: same.length > 1 ? text : 'There is one server.', exit, details };
}

/** Prints the result, the differing items and the advice. Returns the exit code. */
export function reportComparison(
  comparison: Comparison,
  terminal: Terminal,
  flags: ConnectionFlags,
): Exit {
  const { word, text, exit, details } = findingOf(comparison);
  const at = `Compared at entry ${humanizeCount(comparison.index)}.`;
  terminal.print(`${terminal.style(['bold', COLORS[word]], word)}  ${text} ${at}`);
  for (const [id, reason] of comparison.skipped) terminal.print(`${id} not compared: ${reason}`);
  for (const line of details) terminal.print(line);
  if (word === 'DIFFERENT') for (const line of flagsReminder(flags)) terminal.print(line);
  if (word === 'INCOMPLETE')
    terminal.print(
      'do: compare again when all servers are reachable, up to date and not writing a snapshot',
    );
  return exit;
}
