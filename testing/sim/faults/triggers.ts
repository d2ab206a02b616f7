import { type Configuration, hasVote } from '../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../raft/configuration-codec.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { isHeartbeat } from '../../../raft/ports/messages.ts';
import type { InvariantChecker, Watcher } from '../checker/invariant-checker.ts';
import type { NodeView } from '../checker/node-view.ts';
import type { DiskWrite } from '../disk/disk-image.ts';

/** Messages that can trigger a fault when sent, or be delayed. */
const messageTriggers = [
  'heartbeat',
  'AppendEntriesRequest',
  'AppendEntriesResponse',
  'RequestVoteRequest',
  'RequestVoteResponse',
  'RequestPreVoteRequest',
  'RequestPreVoteResponse',
  'InstallSnapshotRequest',
  'InstallSnapshotResponse',
  'TimeoutNowRequest',
  'TimeoutNowResponse',
] as const;

/** Server events that can trigger a fault. Write triggers fire before the write is durable. */
export const eventTriggers = [
  'start',
  'election',
  'leadership-transfer',
  'commit',
  'append',
  'term-or-vote',
  'truncation',
  'compaction',
  'snapshot',
  'restore',
  'configuration-change',
  'promotion',
  'user-restore',
  'failed-write',
] as const;

/** Events in the return of a server that was emptied. Only some runs aim faults at them. */
const rejoinTriggers = ['readmission', 'replay'] as const;

/** All fault triggers. */
export const triggerKinds = [...messageTriggers, ...eventTriggers, ...rejoinTriggers] as const;
/** A kind of fault trigger. */
export type TriggerKind = (typeof triggerKinds)[number];

/** An occurrence of a trigger. */
export interface Trigger {
  /** The server on which the event occurred, or the message's sender. */
  readonly node: NodeView;
  /** The other party: the receiver, the leader or, for an election, the previous leader. */
  readonly other: NodeView | null;
}

interface Waiter {
  readonly times: number;
  readonly seen: Map<NodeView, number>;
  readonly act: (trigger: Trigger) => void;
}

function kindOfWrite({ disk }: NodeView, write: DiskWrite): TriggerKind | null {
  const { lastIndex } = disk.issued;
  switch (write.kind) {
    case 'store':
      return 'append';
    case 'replace':
      return write.from > lastIndex ? 'append' : 'truncation';
    case 'delete':
      return write.max < lastIndex ? 'compaction' : 'truncation';
    case 'keys':
      // Part of a write to the log.
      return write.writes.has('LogSegments') ? null : 'term-or-vote';
    case 'snapshot':
      return null;
  }
}

/** Dispatches triggers to the faults waiting for them. */
export class Triggers<Kind extends string = string> {
  /** The kinds of messages that are sent. */
  readonly messages: readonly [Kind, ...Kind[]];
  /** The kinds of non-message events. */
  readonly events: readonly [Kind, ...Kind[]];
  readonly #waiting = new Map<string, Waiter[]>();

  constructor(messages: readonly [Kind, ...Kind[]], events: readonly [Kind, ...Kind[]]) {
    this.messages = messages;
    this.events = events;
  }

  /**
   * Calls `act` once, synchronously, when `kind` has occurred `times` times on one server. Each
   * occurrence wakes at most one waiter.
   */
  wait(kind: Kind, times: number, act: (trigger: Trigger) => void): void {
    const others = this.#waiting.get(kind) ?? [];
    this.#waiting.set(kind, [...others, { times, seen: new Map(), act }]);
  }

  /** Reports an event on a node. */
  emit(kind: Kind, node: NodeView, other: NodeView | null): void {
    const waiting = this.#waiting.get(kind);
    if (waiting === undefined) return;
    for (const { seen } of waiting) seen.set(node, (seen.get(node) ?? 0) + 1);
    const at = waiting.findIndex(({ times, seen }) => (seen.get(node) ?? 0) >= times);
    const [due] = at < 0 ? [] : waiting.splice(at, 1);
    if (waiting.length === 0) this.#waiting.delete(kind);
    due?.act({ node, other: other === node ? null : other });
  }
}

/** Raft fault triggers, derived from the checker's events. */
export class RaftTriggers extends Triggers<TriggerKind> {
  readonly #checker: InvariantChecker;
  /** The newest leader. */
  #leader: NodeView | null = null;
  /** The target of the last transfer. */
  #transferTarget: NodeView | null = null;

  /** @param events the events that faults may wait for; one that is repeated is more likely */
  constructor(
    checker: InvariantChecker,
    events: readonly [TriggerKind, ...TriggerKind[]] = eventTriggers,
  ) {
    super(messageTriggers, events);
    this.#checker = checker;
    checker.watch(this.#newWatcher());
  }

  #newWatcher(): Watcher {
    return {
      started: (node) => this.emit('start', node, this.#leader),
      elected: (node) => this.#elected(node),
      asked: ({ kind, node }) => {
        if (kind === 'restore') this.emit('user-restore', node, this.#leader);
      },
      committed: (node) => this.emit('commit', node, this.#leader),
      restored: (node) => {
        this.emit('restore', node, this.#leader);
        this.#emitIfReplaying('replay', node, this.#leader);
      },
      snapshotAppeared: (node) => this.emit('snapshot', node, this.#leader),
      writeFailed: (node) => this.emit('failed-write', node, this.#leader),
      requestSent: (node, request, to) => {
        if (request.kind === 'TimeoutNowRequest') this.#transferTarget = to ?? null;
        this.emit(isHeartbeat(request) ? 'heartbeat' : request.kind, node, to ?? null);
      },
      replySent: (node, _request, { kind }, to) => this.emit(kind, node, to ?? null),
      writeIssued: (node, write) => {
        const kind = kindOfWrite(node, write);
        if (kind !== null) this.emit(kind, node, this.#leader);
        if (kind === 'append') this.#emitIfReplaying('replay', node, this.#leader);
        if (write.kind === 'store' || write.kind === 'replace')
          this.#emitMembershipTriggers(node, write.logs);
      },
    };
  }

  #elected(node: NodeView): void {
    this.emit('election', node, this.#leader);
    if (node === this.#transferTarget) this.emit('leadership-transfer', node, this.#leader);
    this.#transferTarget = null;
    this.#leader = node;
  }

  /** Emits triggers for any configuration entries that a node writes. */
  #emitMembershipTriggers(node: NodeView, logs: readonly Log[]): void {
    const { facts } = this.#checker;
    for (const { type, data, term } of logs) {
      if (type !== LogType.LogConfiguration || data === null) continue;
      this.emit('configuration-change', node, this.#leader);
      // Followers write the same entry later: a server is promoted once.
      if (facts.leaderOf(term) !== node.id) continue;
      const [before] = facts.configurationsOf(node);
      const promoted = before && this.#promoted(before.configuration, decodeConfiguration(data));
      if (promoted === undefined) continue;
      this.emit('promotion', promoted, node);
      this.#emitIfReplaying('readmission', promoted, node);
    }
  }

  #emitIfReplaying(kind: TriggerKind, node: NodeView, leader: NodeView | null): void {
    if (this.#checker.facts.isReplaying(node)) this.emit(kind, node, leader);
  }

  /** Returns the server that became a voter, if any. */
  #promoted(before: Configuration, after: Configuration): NodeView | undefined {
    const { nodes } = this.#checker.facts;
    return nodes.find(({ id }) => hasVote(after, id) && !hasVote(before, id));
  }
}
