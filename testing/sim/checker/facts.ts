import type { Configuration, ServerID } from '../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../raft/configuration-codec.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import type { RPCRequest } from '../../../raft/ports/messages.ts';
import type { SimDisk } from '../disk/disk.ts';
import { ExemptionCounts } from './exemptions.ts';
import { type ConfigurationFact, type EntryFact, hashOfLog, IN_SNAPSHOT } from './log-facts.ts';
import type { NodeView } from './node-view.ts';
import { type ConfigurationCheck, PendingChecks } from './pending-checks.ts';
import { endOf, hasMajority, isVoter } from './reference-rules.ts';
import { ReplyTracker } from './reply-tracker.ts';

interface ConfigurationEntry extends ConfigurationFact {
  readonly term: number;
}

/** How far an idle FSM may trail the commit index, since it never sees non-command entries. */
const MAX_UNSEEN = 2;
/** Terms above this would collide in the table of entries. */
const TERM_LIMIT = 1 << 20;

/** The global view of a run, shared by all invariants. */
export class Facts {
  /** The index of the last command that each node's FSM applied or restored from a snapshot. */
  readonly stateIndexes = new Map<ServerID, number>();
  /** Whether a user restore has been requested. */
  hasUserRestores = false;
  /** The indexes of user restores, at which the leader has no entry. */
  readonly restoreIndexes = new Set<number>();
  /** Snapshots from user restores whose outcome is unknown and that have not been superseded. */
  readonly restoresInDoubt = new Set<Uint8Array>();
  /** When each leader's heartbeats began to announce a restore, for as long as they do. */
  readonly restoreAnnouncedMs = new Map<ServerID, number>();
  /** Every node that ever ran. */
  readonly nodes: NodeView[] = [];
  /** The replies sent to candidates and leaders. */
  readonly replies = new ReplyTracker();
  /** The servers that a client has asked to add as voters with `{ unchecked: true }`. */
  readonly uncheckedVoters = new Set<ServerID>();
  /** The exemptions that the checks have used. */
  readonly exemptions = new ExemptionCounts();
  readonly #now: () => number;
  readonly #leaders = new Map<number, ServerID>();
  readonly #entries = new Map<number, EntryFact>();
  readonly #committed: EntryFact[] = [];
  /** The term in which each index was first known to be committed. */
  readonly #commitTerms: number[] = [];
  readonly #configurations: ConfigurationEntry[] = [];
  /** Checks all configurations, since a single write to a slow disk may contain many. */
  readonly #checks = new PendingChecks((node) => this.configurationsOf(node, Infinity));
  /** The configuration that the latest recovery forced, and the last index of the old cluster. */
  #recovery: ConfigurationFact | null = null;
  /** Every recovery, because a power loss can bring back the deleted snapshot of an earlier one. */
  readonly #recoveries: ConfigurationFact[] = [];
  readonly #historyEnds = new Map<NodeView, number>();
  /** The InstallSnapshot requests that each node has not responded to. */
  readonly #installs = new Map<NodeView, Set<RPCRequest>>();
  /** The disks that each server has started on, in order. */
  readonly #disks = new Map<ServerID, SimDisk[]>();
  #newestTermLed = 0;
  #acknowledgedUpTo = 0;

  /** @param nowMs the virtual time */
  constructor(nowMs: () => number) {
    this.#now = nowMs;
  }

  /** Returns the node with the given ID. */
  node(id: ServerID): NodeView | undefined {
    return this.nodes.find((node) => node.id === id);
  }

  /**
   * Returns whether a leader may be blocked by FSM backpressure: its queue of committed entries is
   * full until a batch finishes. This is safe, because it still needs a quorum to commit or read.
   */
  isBlockedOnFSM({ id, raft, profile }: NodeView): boolean {
    const { limits, maxAppendEntries } = profile;
    const behind = (raft?.commitIndex() ?? 0) - (this.stateIndexes.get(id) ?? 0);
    const leastFull = (limits.fsmBatches - 1) * maxAppendEntries;
    return behind > Math.max(leastFull, MAX_UNSEEN);
  }

  /**
   * Returns whether a leader is blocked in a user restore. It waits for the FSM to apply all
   * committed entries, restores the snapshot, persists it and then deletes the whole log. Only a
   * user restore can put a leader's FSM or snapshot ahead of its log.
   */
  isInUserRestore({ id, raft, disk, isRestoring }: NodeView): boolean {
    const { lastIndex, snapshotIndex } = disk.issued;
    const stateIndex = this.stateIndexes.get(id) ?? 0;
    if (this.hasUserRestores && (raft?.commitIndex() ?? 0) - stateIndex > MAX_UNSEEN) return true;
    const isPersisted = stateIndex <= Math.max(lastIndex, snapshotIndex);
    return isRestoring || !isPersisted || (lastIndex > 0 && lastIndex < snapshotIndex);
  }

  /** Returns whether a node has a pending InstallSnapshot request, which blocks its main loop. */
  isInstalling(node: NodeView): boolean {
    return node.raft !== null && (this.#installs.get(node)?.size ?? 0) > 0;
  }

  /** Records that a request has arrived at a node. */
  requestArrived(node: NodeView, request: RPCRequest): void {
    if (request.kind !== 'InstallSnapshotRequest') return;
    this.#installs.set(node, new Set(this.#installs.get(node)).add(request));
  }

  /** Records that a node has responded to a request, with a reply or an error. */
  responded(node: NodeView, request: RPCRequest): void {
    this.#installs.get(node)?.delete(request);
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

  /** The highest command index that a client has observed through a write or read. */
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
   * Returns the latest `count` configurations in a node's log and snapshot, newest first. The first
   * is active, and the second may have been active until just now.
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

  /** Reports a violation unless one of the node's configurations permits its action. */
  requireConfiguration(check: ConfigurationCheck): void {
    const { node, allows } = check;
    if (this.configurationsOf(node).some(({ configuration }) => allows(configuration))) return;
    this.#checks.add(check);
  }

  /**
   * Reports a violation unless a majority agrees in one of the node's configurations: either one in
   * `written` or one that is still waiting to be written.
   */
  requireMajority(
    node: NodeView,
    agrees: (id: ServerID) => boolean,
    report: () => void,
    written = this.configurationsOf(node),
  ): void {
    if (written.some(({ configuration }) => hasMajority(configuration, agrees))) return;
    // Records who agrees now, to check it against a configuration that is written later.
    const agreed = new Set(this.nodes.map(({ id }) => id).filter(agrees));
    const allows = (servers: Configuration): boolean =>
      hasMajority(servers, (id) => agreed.has(id));
    this.#checks.add({ node, allows, report });
  }

  /** A node has finished a step. */
  stepped(node: NodeView): void {
    this.#checks.decide(node);
  }

  /** A node has started a new process. */
  started(node: NodeView): void {
    this.stateIndexes.delete(node.id);
    this.restoreAnnouncedMs.delete(node.id);
    this.#installs.delete(node);
    this.#checks.forget(node);
    const disks = this.#disks.get(node.id) ?? [];
    if (disks.at(-1) !== node.disk || node.disk.wasRolledBack) disks.push(node.disk);
    this.#disks.set(node.id, disks);
    if (node.disk.wasRolledBack && endOf(node.disk.durable).index === 0) this.#startedEmpty(node);
  }

  /** How often a server has started on another disk, or on one that was rolled back. */
  diskLossesOf(id: ServerID): number {
    return Math.max(this.disksOf(id).length - 1, 0);
  }

  /** Every disk that a server has started on. A disk that was replaced keeps its last contents. */
  disksOf(id: ServerID): readonly SimDisk[] {
    return this.#disks.get(id) ?? [];
  }

  #startedEmpty(node: NodeView): void {
    const index = Math.max(this.committedUpTo, this.#recovery?.index ?? 0);
    const members = this.committedConfiguration(index);
    if (members === undefined || isVoter(members, node.id)) this.#historyEnds.delete(node);
    else this.#historyEnds.set(node, index);
  }

  /**
   * For a server that was emptied while it was not a voter, returns the last index that was
   * committed at that time. Only a later entry can make it a voter again.
   */
  historyEndOf(node: NodeView): number | undefined {
    return this.#historyEnds.get(node);
  }

  /** True if a server was emptied and its disk has no entry after {@link Facts.historyEndOf}. */
  isReplaying(node: NodeView): boolean {
    return endOf(node.disk.issued).index <= (this.historyEndOf(node) ?? -1);
  }

  /** Records that an operator makes `node` the sole voter after the entry at `recovery.index`. */
  recordRecovery(node: NodeView, recovery: ConfigurationFact): void {
    this.#recovery = recovery;
    this.#recoveries.push(recovery);
    this.#historyEnds.delete(node);
  }

  /** A leader has sent a heartbeat. */
  heartbeatSent({ id }: NodeView, announcesRestore: boolean): void {
    if (!announcesRestore) this.restoreAnnouncedMs.delete(id);
    else if (!this.restoreAnnouncedMs.has(id)) this.restoreAnnouncedMs.set(id, this.nowMs);
  }

  /**
   * Returns the configuration preceding the one at `index` and `term` in its leader's log, or
   * `undefined` if there is none or the preceding entries were never observed.
   */
  configurationBefore(index: number, term: number): Configuration | undefined {
    let prevTerm = this.entry(index, term)?.prevTerm;
    for (let at = index - 1; at > 0 && prevTerm !== undefined; at -= 1) {
      if (at === this.#recovery?.index) return this.#recovery.configuration;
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
    const logged = this.#configurations.findLast(
      (fact) => fact.index <= index && this.committedAt(fact.index)?.term === fact.term,
    );
    const forced = this.#recoveries.findLast((recovery) => recovery.index <= index);
    const isForced = forced !== undefined && forced.index >= (logged?.index ?? 0);
    return (isForced ? forced : logged)?.configuration;
  }

  /** Records the entries that a node is about to write. */
  recordEntries(node: NodeView, logs: readonly Log[]): void {
    let prevTerm = node.disk.issued.termAt((logs[0]?.index ?? 0) - 1);
    for (const log of logs) {
      const { index, term, type, data } = log;
      if (index === 1 && this.#newestTermLed === 0) this.#forgetLostBootstrap();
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

  /** A crash may undo a bootstrap, and another server may then write a different first entry. */
  #forgetLostBootstrap(): void {
    if (this.nodes.some(({ disk }) => endOf(disk.issued).index > 0)) return;
    this.#entries.clear();
    this.#configurations.length = 0;
  }

  /** Records the leader of a term. */
  recordLeader(node: NodeView, term: number): void {
    this.#leaders.set(term, node.id);
    if (term > this.#newestTermLed) this.#newestTermLed = term;
  }

  /** Records that `node` reported the next index as committed. */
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

  /** Records that a client has observed the entry at `index`. */
  acknowledge(index: number): void {
    if (index > this.#acknowledgedUpTo) this.#acknowledgedUpTo = index;
  }
}
