import type { Configuration, ServerID } from '../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../raft/configuration-codec.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { Answers } from './answers.ts';
import { type ConfigurationFact, type EntryFact, hashOfLog, IN_SNAPSHOT } from './log-facts.ts';
import type { NodeView } from './node-view.ts';
import { type ConfigurationCheck, PendingChecks } from './pending-checks.ts';
import { hasMajority } from './plain-rules.ts';

interface ConfigurationEntry extends ConfigurationFact {
  readonly term: number;
}

/** A state machine is never told of the last few committed entries when they are no commands. */
const MAX_UNSEEN = 2;
/** Terms above this would collide in the table of entries. */
const TERM_LIMIT = 1 << 20;

/** What an all-seeing observer knows of a run, shared by all invariants. */
export class Facts {
  /** The last command that the state machine of each node has applied, or had in a snapshot. */
  readonly stateIndexes = new Map<ServerID, number>();
  /** True once a user has offered a state to restore. */
  hasUserRestores = false;
  /** The states of the restores with an unknown outcome that no later restore has replaced. */
  readonly restoresInDoubt = new Set<Uint8Array>();
  /** Every node that ever ran. */
  readonly nodes: NodeView[] = [];
  /** What servers have answered to candidates and leaders. */
  readonly answers = new Answers();
  readonly #now: () => number;
  readonly #leaders = new Map<number, ServerID>();
  readonly #entries = new Map<number, EntryFact>();
  readonly #committed: EntryFact[] = [];
  /** The term in which each index was first known to be committed. */
  readonly #commitTerms: number[] = [];
  readonly #configurations: ConfigurationEntry[] = [];
  /** One write of a slow disk may have many configurations. */
  readonly #checks = new PendingChecks((node) => this.configurationsOf(node, Infinity));
  #newestTermLed = 0;
  #acknowledgedUpTo = 0;

  /** @param nowMs the virtual time */
  constructor(nowMs: () => number) {
    this.#now = nowMs;
  }

  /** The node of that name. */
  node(id: ServerID): NodeView | undefined {
    return this.nodes.find((node) => node.id === id);
  }

  /**
   * True when a leader may do nothing else before its state machine has applied more: the queue of
   * committed entries is full, and stays so until a batch is done. No rule of Raft is broken
   * meanwhile: such a leader can commit and read nothing without a majority.
   */
  awaitsItsState({ id, raft, profile }: NodeView): boolean {
    const { limits, maxAppendEntries } = profile;
    const behind = (raft?.commitIndex() ?? 0) - (this.stateIndexes.get(id) ?? 0);
    const leastFull = (limits.fsmBatches - 1) * maxAppendEntries;
    return behind > Math.max(leastFull, MAX_UNSEEN);
  }

  /**
   * True while a leader replaces its state by a snapshot of a user, and does nothing else: its
   * state machine reads the snapshot, then the disk keeps it, and then deletes the whole log, which
   * ends before the snapshot does. Only this puts the state or a snapshot of a leader before its
   * log. Before that, it waits until the state machine has applied all committed entries.
   */
  replacesItsState({ id, raft, disk, isRestoring }: NodeView): boolean {
    const { lastIndex, snapshotIndex } = disk.issued;
    const stateIndex = this.stateIndexes.get(id) ?? 0;
    if (this.hasUserRestores && (raft?.commitIndex() ?? 0) - stateIndex > MAX_UNSEEN) return true;
    const isKept = stateIndex <= Math.max(lastIndex, snapshotIndex);
    return isRestoring || !isKept || (lastIndex > 0 && lastIndex < snapshotIndex);
  }

  /** The virtual time, in milliseconds. */
  get nowMs(): number {
    return this.#now();
  }

  /** The server that leads, or led, in `term`. */
  leaderOf(term: number): ServerID | undefined {
    return this.#leaders.get(term);
  }

  /** The newest term in which a leader was seen. */
  get newestTermLed(): number {
    return this.#newestTermLed;
  }

  /** The highest index that some node knows to be committed. */
  get committedUpTo(): number {
    return this.#committed.length;
  }

  /** The highest command index that a client knows from a write or a read. */
  get acknowledgedUpTo(): number {
    return this.#acknowledgedUpTo;
  }

  /** The committed entry at `index`, if there is one. */
  committedAt(index: number): EntryFact | undefined {
    return this.#committed[index - 1];
  }

  /** The term of the node that first knew an index to be committed. */
  committedIn(index: number): number {
    return this.#commitTerms[index - 1] ?? 0;
  }

  /** The highest index that was committed before `term`. */
  committedBefore(term: number): number {
    let index = this.#commitTerms.length;
    while (index > 0 && (this.#commitTerms[index - 1] ?? 0) >= term) index -= 1;
    return index;
  }

  /** The entry that was first written with this index and term. */
  entry(index: number, term: number): EntryFact | undefined {
    return this.#entries.get(index * TERM_LIMIT + term);
  }

  /**
   * The newest `count` configurations in the log and the snapshot of a node, the newest first.
   * The newest is in force, and the one before it was a moment ago.
   */
  configurationsOf({ disk }: NodeView, count = 2): ConfigurationFact[] {
    const { issued } = disk;
    const meta = issued.snapshots[0]?.meta;
    const found: ConfigurationFact[] = [];
    for (let i = this.#configurations.length - 1; i >= 0 && found.length < count; i -= 1) {
      const fact = this.#configurations[i];
      if (fact === undefined || fact.index <= issued.snapshotIndex) continue;
      if (issued.entry(fact.index)?.term === fact.term) found.push(fact);
    }
    if (meta !== undefined && found.length < count) {
      found.push({ index: meta.configurationIndex, configuration: meta.configuration });
    }
    return found;
  }

  /** Reports a violation unless a configuration that the node uses allows what it did. */
  requireConfiguration(check: ConfigurationCheck): void {
    const { node, allows } = check;
    if (this.configurationsOf(node).some(({ configuration }) => allows(configuration))) return;
    this.#checks.add(check);
  }

  /**
   * Reports a violation unless a majority agrees, in a configuration that the node uses:
   * one of `written`, or one that it has not written yet.
   */
  requireMajority(
    node: NodeView,
    agrees: (id: ServerID) => boolean,
    complain: () => void,
    written = this.configurationsOf(node),
  ): void {
    if (written.some(({ configuration }) => hasMajority(configuration, agrees))) return;
    // Records who agrees now, to check it against a configuration that is written later.
    const agreed = new Set(this.nodes.map(({ id }) => id).filter(agrees));
    const allows = (servers: Configuration): boolean =>
      hasMajority(servers, (id) => agreed.has(id));
    this.#checks.add({ node, allows, complain });
  }

  /** A node has finished a step. */
  stepped(node: NodeView): void {
    this.#checks.decide(node);
  }

  /** A node has started a new process. */
  started(node: NodeView): void {
    this.stateIndexes.delete(node.id);
    this.#checks.forget(node);
  }

  /**
   * The configuration before the one at `index` and `term`, in the log of the leader that wrote it;
   * `undefined` when it is the first, or when what is before it was never seen.
   */
  configurationBefore(index: number, term: number): Configuration | undefined {
    let prevTerm = this.entry(index, term)?.prevTerm;
    for (let at = index - 1; at > 0 && prevTerm !== undefined; at -= 1) {
      const fact = this.entry(at, prevTerm);
      if (fact?.type === LogType.LogConfiguration && fact.data !== null) {
        return decodeConfiguration(fact.data);
      }
      prevTerm = fact?.prevTerm;
    }
    return undefined;
  }

  /** The newest committed configuration at or below a committed index. */
  committedConfiguration(index: number): Configuration | undefined {
    return this.#configurations.findLast(
      (fact) => fact.index <= index && this.committedAt(fact.index)?.term === fact.term,
    )?.configuration;
  }

  /** Remembers what a node is about to write. */
  recordEntries(node: NodeView, logs: readonly Log[]): void {
    let prevTerm = node.disk.issued.termAt((logs[0]?.index ?? 0) - 1);
    for (const log of logs) {
      const { index, term, type, data } = log;
      if (this.entry(index, term) === undefined) {
        const fact = { index, term, type, data, hash: hashOfLog(log), prevTerm };
        this.#entries.set(index * TERM_LIMIT + term, fact);
        if (type === LogType.LogConfiguration && data !== null) {
          this.#configurations.push({ index, term, configuration: decodeConfiguration(data) });
          this.#configurations.sort((a, b) => a.index - b.index || a.term - b.term);
        }
      }
      prevTerm = term;
    }
  }

  /** Notes that a node leads in a term. */
  recordLeader(node: NodeView, term: number): void {
    this.#leaders.set(term, node.id);
    if (term > this.#newestTermLed) this.#newestTermLed = term;
  }

  /** The next index is committed, says `node`. */
  recordCommit(node: NodeView, index: number, term: number): EntryFact {
    const termAt = node.disk.issued.termAt(index) ?? term;
    const known = node.disk.issued.entry(index) !== undefined;
    const isCovered = !known && node.disk.issued.snapshotIndex >= index;
    const missing = {
      index,
      term: termAt,
      type: LogType.LogNoop,
      data: null,
      hash: IN_SNAPSHOT,
      prevTerm: undefined,
    };
    const fact = (isCovered ? undefined : this.entry(index, termAt)) ?? missing;
    this.#committed.push(fact);
    this.#commitTerms.push(term);
    return fact;
  }

  /** Records that a client knows the entry at `index`. */
  acknowledge(index: number): void {
    if (index > this.#acknowledgedUpTo) this.#acknowledgedUpTo = index;
  }
}
