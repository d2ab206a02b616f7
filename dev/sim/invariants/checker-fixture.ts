import { EMPTY_STATUS } from '../../../addons/admin/empty-status.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { seededRandom } from '../../../internal/random.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { Configuration, type Server, ServerSuffrage } from '../../../raft/configuration.ts';
import { encodeConfiguration } from '../../../raft/configuration-codec.ts';
import { KnownConfiguration } from '../../../raft/future.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
  InstallSnapshotResponse,
  RequestVoteRequest,
  RequestVoteResponse,
} from '../../../raft/ports/messages.ts';
import { NODE_LIMITS } from '../../../raft/runtime/shared/node-limits.ts';
import { RaftState } from '../../../raft/state.ts';
import {
  type ClientCall,
  InvariantChecker,
} from '../../../testing/sim/checker/invariant-checker.ts';
import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import { SimDisk } from '../../../testing/sim/disk/disk.ts';
import type { DiskWrite } from '../../../testing/sim/disk/disk-image.ts';
import { invariants } from '../../../testing/sim/invariants/index.ts';
import type { Tuning } from '../../../testing/sim/world/profile.ts';
import { Scheduler, SimProcess } from '../../../testing/sim/world/scheduler.ts';

export const members = new Configuration(
  ['a', 'b', 'c'].map((id) => ({ suffrage: ServerSuffrage.Voter, id, address: `sim:${id}` })),
);

interface ReportedState {
  role: RaftState;
  term: number;
  commit: number;
  last: number;
  applied: number;
  servers: Configuration;
  /** The index of the configuration. */
  serversAt: number;
  lastContactMs: number | null;
  /** The known leader's address, or an empty string. */
  leader: string;
  emptiedVoters: readonly string[];
  isNew: boolean;
}

/** The nodes' settings. */
const tuning: Tuning = {
  heartbeatTimeoutMs: 100,
  electionTimeoutMs: 100,
  leaseTimeoutMs: 50,
  preVoteDisabled: false,
  maxAppendEntries: 64,
  applyMs: 0,
  readDelayMs: 0,
  retainedSnapshots: 1,
  limits: NODE_LIMITS,
};

/** The state that a newly started node reports. */
const INITIAL_STATE: ReportedState = {
  role: RaftState.Follower,
  term: 0,
  commit: 0,
  last: 0,
  applied: 0,
  servers: members,
  serversAt: 1,
  lastContactMs: null,
  leader: '',
  emptiedVoters: [],
  isNew: false,
};

/** Three passive nodes, driven by a scenario and observed by the checker. */
export class CheckerFixture {
  /** The virtual time. */
  nowMs = 0;
  readonly checker = new InvariantChecker(invariants, {}, () => this.nowMs);
  readonly reported = new Map<string, ReportedState>();
  readonly #nodes = new Map<string, NodeView>();

  constructor() {
    for (const id of ['a', 'b', 'c']) {
      const speed = { minSyncMs: 1, maxSyncMs: 1 };
      const disk = new SimDisk(new Scheduler(), seededRandom(1), id, speed, this.checker);
      const reported: ReportedState = { ...INITIAL_STATE };
      this.reported.set(id, reported);
      const raft = {
        state: () => reported.role,
        currentTerm: () => reported.term,
        commitIndex: () => reported.commit,
        lastIndex: () => reported.last,
        appliedIndex: () => reported.applied,
        leader: () => reported.leader,
        stats: () => ({}),
        status: () => ({
          ...EMPTY_STATUS,
          emptiedVoters: reported.emptiedVoters,
          isNew: reported.isNew,
        }),
        getConfiguration: () => new KnownConfiguration(reported.servers, reported.serversAt),
      };
      const node = {
        id,
        address: `sim:${id}`,
        disk,
        stableDisk: disk,
        raft,
        resumedMs: 0,
        isRestoring: false,
        storesBeforeRestoring: false,
        restoreGraceMs: 1000,
        profile: tuning,
        get lastContactMs() {
          return reported.lastContactMs;
        },
      };
      this.#nodes.set(id, node);
      this.checker.addNode(node);
      this.checker.started(node);
    }
  }

  node(id: string): NodeView {
    const node = this.#nodes.get(id);
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  /** Updates a node's reported state and runs the checker. */
  step(id: string, change: Partial<ReportedState> = {}): void {
    Object.assign(this.reported.get(id) ?? {}, change);
    this.checker.stepped(this.node(id), this.nowMs);
  }

  /** Performs a write that is immediately durable. */
  write(id: string, write: DiskWrite): void {
    this.issue(id, write);
    this.checker.writeSynced(id, write);
    this.node(id).disk.visible.apply(write);
    this.node(id).disk.durable.apply(write);
  }

  /** Issues a write without completing it. */
  issue(id: string, write: DiskWrite): void {
    this.checker.writeIssued(id, write);
    this.node(id).disk.issued.apply(write);
  }

  /** The disk hangs. */
  hang(id: string): void {
    const { disk } = this.node(id);
    disk.nextFault = 'hang';
    void disk.write(new SimProcess(new Scheduler(), id), { kind: 'store', logs: [] });
  }

  /** Stores entries on `id`, first raising its term to theirs if necessary. */
  store(id: string, ...logs: readonly Log[]): void {
    const term = logs.at(-1)?.term ?? 0;
    if (term > this.node(id).disk.durable.number('CurrentTerm')) {
      this.keys(id, { CurrentTerm: term });
    }
    this.write(id, { kind: 'store', logs });
  }

  keys(id: string, entries: Readonly<Record<string, Uint8Array | number>>): void {
    this.write(id, { kind: 'keys', writes: new Map(Object.entries(entries)) });
  }

  snapshot(id: string, index: number, term: number, configuration = members): void {
    this.write(id, snapshotWrite(index, term, configuration));
  }

  /**
   * `id` accepts an AppendEntries from `leader` with previous index `index` (0 for a heartbeat).
   */
  acknowledge(id: string, term: number, index = 0, leader = 'a'): void {
    const prevLogTerm = this.node(leader).disk.issued.termAt(index) ?? 0;
    const fields = { term, rpcHeader: header(leader), prevLogEntry: index, prevLogTerm };
    const request = new AppendEntriesRequest(fields);
    this.checker.requestSent(`sim:${leader}`, `sim:${id}`, request);
    this.checker.replySent(`sim:${id}`, `sim:${leader}`, request, appended(term));
  }

  /** `id` acknowledges installing a snapshot whose last entry has `index` and `term`. */
  installed(id: string, index: number, term: number): void {
    const request = snapshotRequest(index, term);
    this.keys(id, { CurrentTerm: term });
    this.snapshot(id, index, term);
    const reply = new InstallSnapshotResponse({ term, success: true });
    this.checker.replySent(`sim:${id}`, 'sim:a', request, reply);
  }

  /** `id` votes for `candidate`, which has the same last index. */
  vote(id: string, term: number, candidate: string): void {
    const { lastIndex } = this.node(id).disk.durable;
    this.keys(id, {
      CurrentTerm: term,
      LastVoteTerm: term,
      LastVoteCand: utf8(`sim:${candidate}`),
    });
    if (id === candidate) return;
    const request = voteRequest(term, candidate, lastIndex);
    this.checker.replySent(`sim:${id}`, `sim:${candidate}`, request, granted(term));
  }

  /** `a` is elected in term 1 with the first configuration and `upTo` entries everywhere. */
  elect(upTo: number): void {
    const logs = Array.from({ length: upTo }, (_, i) => entry(i + 1, 1));
    for (const id of ['a', 'b', 'c']) {
      this.vote(id, 1, 'a');
      this.store(id, ...logs);
    }
    for (const id of ['b', 'c']) this.acknowledge(id, 1, upTo);
    this.step('a', { role: RaftState.Leader, term: 1, last: upTo });
  }
}

/** The write of an empty snapshot. */
export function snapshotWrite(index: number, term: number, configuration = members): DiskWrite {
  const meta = {
    version: 1,
    id: `${term}-${index}`,
    index,
    term,
    peers: null,
    configuration,
    configurationIndex: 1,
    size: 0,
  };
  return { kind: 'snapshot', snapshot: { meta, bytes: new Uint8Array(0) } };
}

/** The first entry is the configuration, all others are commands. */
export function entry(index: number, term: number, text = `x=${index}`): Log {
  const isFirst = index === 1;
  return {
    index,
    term,
    type: isFirst ? LogType.LogConfiguration : LogType.LogCommand,
    data: isFirst ? encodeConfiguration(members) : utf8(text),
    extensions: null,
    appendedAt: ZERO_TIME,
  };
}

/** Creates a configuration entry. */
export const configurationEntry = (
  index: number,
  term: number,
  servers: readonly Server[],
): Log => ({
  ...entry(1, term),
  index,
  data: encodeConfiguration(new Configuration(servers)),
});

/** Creates the no-op entry that begins a leader's term. */
export const noop = (index: number, term: number): Log => ({
  ...entry(index, term),
  type: LogType.LogNoop,
});

export const state = (index: number, count = index, contentHash = 7) => ({
  index,
  count,
  historyHash: count,
  contentHash,
});
export const header = (id: string) => ({
  protocolVersion: 3,
  id: utf8(id),
  addr: utf8(`sim:${id}`),
});
/** Creates an InstallSnapshot request from `a` in `term`, with last index `index`. */
export const snapshotRequest = (index: number, term: number) =>
  new InstallSnapshotRequest({
    term,
    rpcHeader: header('a'),
    lastLogIndex: index,
    lastLogTerm: term,
  });
export const voteRequest = (term: number, id: string, lastLogIndex = 0) =>
  new RequestVoteRequest({
    term,
    rpcHeader: header(id),
    lastLogIndex,
    lastLogTerm: Math.min(lastLogIndex, 1),
  });
export const granted = (term: number) => new RequestVoteResponse({ term, granted: true });
/** Creates a successful AppendEntries response. The default `lastLog` suffices for any scenario. */
export const appended = (term: number, lastLog = 1000) =>
  new AppendEntriesResponse({ term, lastLog, success: true });

/** Records a client request to `a`. */
export function clientRequest(fixture: CheckerFixture, kind: string, timeoutMs = 0): ClientCall {
  const question = { number: 1, kind, node: fixture.node('a'), timeoutMs };
  fixture.checker.asked(question);
  return question;
}

/** A sequence of node actions and the invariant it violates (`null` for none). */
interface Scenario {
  readonly broken: string | null;
  readonly run: (fixture: CheckerFixture) => void;
}

/** Scenarios by test title. */
export type Scenarios = Readonly<Record<string, Scenario>>;

/** Defines a scenario that violates the named invariant. */
export const breaks = (broken: string, run: Scenario['run']): Scenario => ({ broken, run });

/** Defines a scenario that violates no invariant. */
export const passes = (run: Scenario['run']): Scenario => ({ broken: null, run });

/** Runs a scenario and returns the violated invariant, or `null`. */
export function findViolation(run: Scenario['run']): string | null {
  const fixture = new CheckerFixture();
  run(fixture);
  return fixture.checker.violation?.invariant ?? null;
}
