import type { Configuration } from '../../../raft/configuration.ts';
import type { ConfigurationFact } from './log-facts.ts';
import type { NodeView } from './node-view.ts';

/** What a node did that only some configurations allow. */
export interface ConfigurationCheck {
  /** Who did it. */
  readonly node: NodeView;
  /** True for a configuration that allows it. */
  allows(configuration: Configuration): boolean;
  /** Reports the violation. */
  complain(): void;
}

interface Pending extends ConfigurationCheck {
  /** Up to here, the configurations in its log had been asked. */
  readonly askedUpTo: number;
  /** The node's term when it did it. */
  readonly term: number | undefined;
  /** Where its log ended after that, in memory. */
  lastIndex: number | undefined;
}

/**
 * Checks that wait for a disk. A node uses a new configuration before that is written, so the
 * one that allows what it did may still be in its memory alone. The check is made when the disk
 * has got all entries that the node had.
 */
export class PendingChecks {
  readonly #configurationsOf: (node: NodeView) => readonly ConfigurationFact[];
  #pending: Pending[] = [];

  /** @param configurationsOf the newest configurations in the log of a node */
  constructor(configurationsOf: (node: NodeView) => readonly ConfigurationFact[]) {
    this.#configurationsOf = configurationsOf;
  }

  /** No configuration in the log of the node allows it: one that is written later may. */
  add(check: ConfigurationCheck): void {
    const { node, allows, complain } = check;
    const askedUpTo = this.#configurationsOf(node)[0]?.index ?? 0;
    const term = node.raft?.currentTerm();
    this.#pending.push({ node, allows, complain, askedUpTo, term, lastIndex: undefined });
  }

  /** The node has finished a step. */
  decide(node: NodeView): void {
    if (this.#pending.length === 0) return;
    this.#pending = this.#pending.filter((check) => {
      if (check.node !== node) return true;
      // A later leader may have made the node forget entries before they were written.
      const isLost = node.disk.hasFailed || node.raft?.currentTerm() !== check.term;
      if (isLost || this.#isAllowed(check)) return false;
      check.lastIndex ??= node.raft?.lastIndex() ?? 0;
      const { lastIndex, snapshotIndex } = node.disk.issued;
      if (Math.max(lastIndex, snapshotIndex) < check.lastIndex) return true;
      check.complain();
      return false;
    });
  }

  /** A node has started a new process: what it had in memory is never written. */
  forget(node: NodeView): void {
    this.#pending = this.#pending.filter((check) => check.node !== node);
  }

  #isAllowed({ node, allows, askedUpTo }: Pending): boolean {
    return this.#configurationsOf(node).some(
      ({ index, configuration }) => index > askedUpTo && allows(configuration),
    );
  }
}
