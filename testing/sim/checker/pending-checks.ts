import type { Configuration } from '../../../raft/configuration.ts';
import type { ConfigurationFact } from './log-facts.ts';
import type { NodeView } from './node-view.ts';

/** A check on an action that is valid only under certain configurations. */
export interface ConfigurationCheck {
  /** The node that acted. */
  readonly node: NodeView;
  /** Returns whether the configuration permits the action. */
  allows(configuration: Configuration): boolean;
  /** Reports the violation. */
  report(): void;
}

interface Pending extends ConfigurationCheck {
  /** Configurations up to this index have already been checked. */
  readonly checkedUpTo: number;
  /** The node's term at the time of the action. */
  readonly term: number | undefined;
  /** The node's in-memory last index after the action. */
  lastIndex: number | undefined;
}

/**
 * Checks deferred until a disk catches up. A node uses a new configuration before writing it, so
 * the one that permits an action may exist only in memory. The check is decided once all entries
 * that the node had at the time have been issued to the disk.
 */
export class PendingChecks {
  readonly #configurationsOf: (node: NodeView) => readonly ConfigurationFact[];
  #pending: Pending[] = [];

  /** @param configurationsOf the newest configurations in the log of a node */
  constructor(configurationsOf: (node: NodeView) => readonly ConfigurationFact[]) {
    this.#configurationsOf = configurationsOf;
  }

  /** Defers a check that no written configuration satisfies, since a pending one might. */
  add(check: ConfigurationCheck): void {
    const { node, allows, report } = check;
    const checkedUpTo = this.#configurationsOf(node)[0]?.index ?? 0;
    const term = node.raft?.currentTerm();
    this.#pending.push({ node, allows, report, checkedUpTo, term, lastIndex: undefined });
  }

  /** Re-evaluates a node's pending checks after a step. */
  decide(node: NodeView): void {
    if (this.#pending.length === 0) return;
    this.#pending = this.#pending.filter((check) => {
      if (check.node !== node) return true;
      // A later leader may have truncated the entries before they were written.
      const isLost = node.disk.hasFailed || node.raft?.currentTerm() !== check.term;
      if (isLost || this.#isAllowed(check)) return false;
      // The last index is published later than a new configuration takes effect.
      const { raft } = node;
      check.lastIndex ??= Math.max(raft?.lastIndex() ?? 0, raft?.status().configurationIndex ?? 0);
      const { lastIndex, snapshotIndex } = node.disk.issued;
      if (Math.max(lastIndex, snapshotIndex) < check.lastIndex) return true;
      check.report();
      return false;
    });
  }

  /** Drops a restarted node's checks, since its in-memory entries will never be written. */
  forget(node: NodeView): void {
    this.#pending = this.#pending.filter((check) => check.node !== node);
  }

  #isAllowed({ node, allows, checkedUpTo }: Pending): boolean {
    return this.#configurationsOf(node).some(
      ({ index, configuration }) => index > checkedUpTo && allows(configuration),
    );
  }
}
