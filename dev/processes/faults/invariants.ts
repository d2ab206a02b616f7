import {
  type CheckOptions,
  checkLinearizable,
  type KeyValueOperation,
  keyValueModel,
} from '../../../testing/check/index.ts';
import { electionSafetyViolations } from '../cluster/process-cluster.ts';

/** The invariants that must hold under every fault. */
export type TortureInvariant =
  | 'linearizable-history'
  | 'election-safety'
  | 'equal-states'
  | 'corruption-is-reported'
  | 'bounded-connections'
  | 'exclusive-data-directory';

/** An invariant violation, as opposed to an injected fault, a crash or a resource limit. */
export class InvariantError extends Error {
  readonly rule: TortureInvariant;

  constructor(rule: TortureInvariant, message: string) {
    super(`${rule}: ${message}`);
    this.rule = rule;
  }
}

/** The state machine of a node, as the node reports it. */
export interface StateView {
  readonly id: string;
  /** Index of the last command. */
  readonly index: number;
  /** The rest of the state. Must be equal on nodes with the same index. */
  readonly rest: string;
}

/** @throws InvariantError if the history is not linearizable; Error if that cannot be decided */
export function checkHistory(history: readonly KeyValueOperation[], options?: CheckOptions): void {
  const { result, message } = checkLinearizable(history, keyValueModel, options);
  if (result === 'broken') throw new InvariantError('linearizable-history', message);
  if (result === 'undecided') throw new Error(`inconclusive linearizability check: ${message}`);
}

/** @throws InvariantError if a term had more than one leader */
export function checkLeaders(leaders: ReadonlyMap<number, ReadonlySet<string>>): void {
  const [wrong] = electionSafetyViolations(leaders);
  if (wrong !== undefined) throw new InvariantError('election-safety', wrong);
}

/** @throws InvariantError if two nodes have different states at the same applied index */
export function checkStates(views: readonly StateView[]): void {
  const byIndex = new Map<number, StateView>();
  for (const view of views) {
    const other = byIndex.getOrInsert(view.index, view);
    if (other.rest === view.rest) continue;
    const text = `at index ${view.index} ${other.id} has ${other.rest}, but ${view.id} has ${view.rest}`;
    throw new InvariantError('equal-states', text);
  }
}

/** A corrupt record or file, and how `verify` and the node reported it. */
export interface CorruptionReport {
  /** The name that reports must include: `log 17`, a key or a snapshot ID. */
  readonly name: string;
  /** Whether the node needs the corrupt data in order to run. */
  readonly isNeeded: boolean;
  /** What `quorate verify` printed, and its exit code. */
  readonly verify: { readonly code: number | null; readonly out: string };
  /** Why the node stopped or failed to start; `null` if it kept running. */
  readonly stopMessage: string | null;
}

/** @throws InvariantError if the corruption went undetected or its location was not reported */
export function checkCorruptionReport({
  name,
  isNeeded,
  verify,
  stopMessage,
}: CorruptionReport): void {
  const broken = (text: string) => new InvariantError('corruption-is-reported', text);
  const lines = verify.out.split('\n');
  if (
    verify.code !== 1 ||
    !lines.some((line) => line.startsWith('bad: ') && mentions(line, name))
  ) {
    throw broken(`expected verify to report ${name}, got exit code ${verify.code}: ${verify.out}`);
  }
  if (!lines.some((line) => line.startsWith('do: '))) {
    throw broken(`verify suggested no remedy: ${verify.out}`);
  }
  if (stopMessage === null && isNeeded) throw broken(`node kept running despite corrupt ${name}`);
  if (stopMessage !== null && !mentions(stopMessage, name)) {
    throw broken(`node stopped without reporting ${name}: ${stopMessage}`);
  }
}

/** Returns true if `text` contains `name`. "log 77" does not match "log 7". */
function mentions(text: string, name: string): boolean {
  const at = text.indexOf(name);
  return at >= 0 && !/\d/.test(text.charAt(at + name.length));
}
