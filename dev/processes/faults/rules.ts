import {
  type CheckOptions,
  checkLinearizable,
  type KeyValueOperation,
  keyValueModel,
} from '../../../testing/check/index.ts';
import { termsOfTwoLeaders } from '../cluster/process-cluster.ts';

/** What must hold of real processes, whatever happens to them. */
export type TortureRule =
  | 'linearizable-history'
  | 'one-leader-a-term'
  | 'equal-states'
  | 'damage-is-named'
  | 'bounded-connections'
  | 'one-process-a-directory';

/** A rule of Raft is broken: more than a fault, a crash or a limit of the machine. */
export class BrokenRule extends Error {
  readonly rule: TortureRule;

  constructor(rule: TortureRule, message: string) {
    super(`${rule}: ${message}`);
    this.rule = rule;
  }
}

/** The state machine of a node, as the node reports it. */
export interface StateView {
  readonly id: string;
  /** Index of the last command. */
  readonly index: number;
  /** All else: equal where the index is equal. */
  readonly rest: string;
}

/**
 * @throws BrokenRule when no order of operations explains what clients were told, Error when it
 *   cannot be found out
 */
export function checkHistory(history: readonly KeyValueOperation[], options?: CheckOptions): void {
  const { result, message } = checkLinearizable(history, keyValueModel, options);
  if (result === 'broken') throw new BrokenRule('linearizable-history', message);
  if (result === 'undecided') throw new Error(`nobody can judge this history: ${message}`);
}

/** @throws BrokenRule when two nodes led in one term */
export function checkLeaders(leaders: ReadonlyMap<number, ReadonlySet<string>>): void {
  const [wrong] = termsOfTwoLeaders(leaders);
  if (wrong !== undefined) throw new BrokenRule('one-leader-a-term', wrong);
}

/** @throws BrokenRule when two nodes have applied up to one index and are in different states */
export function checkStates(views: readonly StateView[]): void {
  const byIndex = new Map<number, StateView>();
  for (const view of views) {
    const other = byIndex.get(view.index) ?? view;
    byIndex.set(view.index, other);
    if (other.rest === view.rest) continue;
    const text = `at index ${view.index} ${other.id} has ${other.rest}, ${view.id} ${view.rest}`;
    throw new BrokenRule('equal-states', text);
  }
}

/** A damaged record or file, and how `verify` and the node reported it. */
export interface DamageReport {
  /** What has to be named: `log 17`, a key or a snapshot. */
  readonly name: string;
  /** Whether a node can do without what is damaged. */
  readonly isNeeded: boolean;
  /** What `quorate verify` printed, and its exit code. */
  readonly verify: { readonly code: number | null; readonly out: string };
  /** Why the node did not start, or stopped; `null` when it goes on. */
  readonly refusal: string | null;
}

/** @throws BrokenRule when damage is not seen, or not said where it is */
export function checkDamage({ name, isNeeded, verify, refusal }: DamageReport): void {
  const broken = (text: string) => new BrokenRule('damage-is-named', text);
  const lines = verify.out.split('\n');
  if (verify.code !== 1 || !lines.some((line) => line.startsWith('bad: ') && named(line, name))) {
    throw broken(`verify ends with ${verify.code} and does not name ${name}: ${verify.out}`);
  }
  if (!lines.some((line) => line.startsWith('do: '))) {
    throw broken(`verify does not say what to do: ${verify.out}`);
  }
  if (refusal === null && isNeeded) throw broken(`a node goes on that needs ${name}`);
  if (refusal !== null && !named(refusal, name)) {
    throw broken(`a node stops and does not name ${name}: ${refusal}`);
  }
}

/** Index 7 is not named by a text about index 77. */
function named(text: string, name: string): boolean {
  const at = text.indexOf(name);
  return at >= 0 && !/\d/.test(text.charAt(at + name.length));
}
