import { utf8 } from '../../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../../internal/random.ts';
import type { ServerID } from '../../../../raft/configuration.ts';
import type { ApplyFuture, IndexFuture } from '../../../../raft/future.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import { RaftState } from '../../../../raft/state.ts';
import type { KeyValueInput } from '../../../../testing/check/index.ts';
import type { MemberChangeKind } from '../../../../testing/sim/checker/member-changes.ts';
import { eventTriggers, RaftTriggers } from '../../../../testing/sim/faults/triggers.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { commandOf, isResponse } from '../../../../testing/sim/world/sim-fsm.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { ClientHistory } from '../../client-history.ts';
import { type CallLimit, Calls } from './calls.ts';
import {
  type ClientRequest,
  drawRequest,
  drawRequestAtEvent,
  drawTurn,
} from './client-requests.ts';
import { newUserState, recordRestores } from './user-restore.ts';

const KEYS = 12;
/**
 * Clients switch to fresh keys after this many requests. Each operation with an unknown outcome
 * adds to a key's possible values, all of which the checker must explore.
 */
const REQUESTS_PER_KEY_SET = 200;
const MAX_BURST = 12;
/** Maximum concurrent callers when checking that a cluster has recovered. */
const MAX_CONCURRENT_CALLERS = 8;
/** Snapshot requests are served one at a time, so a longer queue would take too long. */
const MAX_SNAPSHOTS = 3;
const PROPOSE_EVERY_MS = 50;
const MAX_PROPOSALS = 64;
/** The steady write load pauses while this many requests are pending. */
const MAX_OPEN = 256;
/** Probability of an extra request, triggered by a Raft event. */
const EVENT_REQUEST_PROBABILITY = 0.1;
/** Probability that the callers in the leader's process abort their signal. */
const ABORT_PROBABILITY = 0.05;
/** Every Nth command exceeds the transport's copy threshold. */
const LARGE_EVERY = 23;
const LARGE_BYTES = 9_000;

/** Sends requests to nodes at random times and reports every result to the checker. */
export class Workload {
  readonly #cluster: SupervisedCluster;
  readonly #random: Random;
  readonly #calls: Calls;
  readonly #moments: RaftTriggers;
  #proposed = 0;
  #applied = 0;
  #stopped = false;
  readonly #history = new ClientHistory();

  constructor(cluster: SupervisedCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.#calls = new Calls(cluster.world.checker, random);
    this.#moments = new RaftTriggers(cluster.world.checker);
    recordRestores(cluster.world.checker, this.#history);
  }

  /** The tracked calls, all of which must settle. */
  get calls(): Calls {
    return this.#calls;
  }

  /** The number of commands proposed. */
  get proposed(): number {
    return this.#proposed;
  }

  /** The number of commands acknowledged. */
  get applied(): number {
    return this.#applied;
  }

  /** Starts sending requests. */
  start(): void {
    this.#scheduleRequest();
    if (this.#cluster.world.profile.proposalsPerSecond > 0) this.#propose(0);
  }

  /** Stops sending requests. */
  stop(): void {
    this.#stopped = true;
  }

  /** True if no running process has a pending call. */
  get isSettled(): boolean {
    return this.#calls.areSettled;
  }

  /** Checks that the client history is linearizable. Returns false if the check is inconclusive. */
  checkHistory(): boolean {
    const { checker } = this.#cluster.world;
    const { violation: complaint, isDecided } = this.#history.check();
    if (complaint !== null) checker.violated('linearizable-history', complaint);
    return isDecided;
  }

  /** Checks that no settled future has changed its result. */
  recheckResults(): void {
    this.#calls.recheckResults();
  }

  /** Applies one command through `node`, and calls `done` once it is acknowledged. */
  applyThrough(node: SimNode, done: (index: number) => void): void {
    this.#runInProcess(node, (raft) => this.#apply(node, raft, done));
  }

  /**
   * Writes and reads through `node`, then makes as many concurrent calls as it allows. Calls `done`
   * once all have succeeded.
   */
  serveThrough(node: SimNode, done: (index: number) => void): void {
    const { waiters } = node.profile.limits;
    let left = Math.min(waiters, MAX_CONCURRENT_CALLERS);
    const served = (index: number): void => {
      left -= 1;
      if (left === 0) done(index);
    };
    const verifyConcurrently = (index: number): void =>
      this.#runInProcess(node, (raft) => {
        for (let i = left; i > 0; i -= 1) this.#verify(node, raft, () => served(index));
      });
    this.applyThrough(node, (index) =>
      this.#runInProcess(node, (raft) => this.#read(node, raft, () => verifyConcurrently(index))),
    );
  }

  #scheduleRequest(): void {
    const { scheduler, profile } = this.#cluster.world;
    scheduler.schedule(randomInteger(this.#random, 1, profile.workEveryMs), () => {
      if (this.#stopped) return;
      this.#request();
      if (this.#random.next() < EVENT_REQUEST_PROBABILITY) this.#requestAtEvent();
      if (this.#random.next() < ABORT_PROBABILITY)
        this.#calls.abortCalls(this.#cluster.newestLeader());
      this.#scheduleRequest();
    });
  }

  /**
   * Proposes commands to the leader at a steady rate. Without a leader, proposals accumulate in
   * `due` and are sent once one is elected.
   */
  #propose(due: number): void {
    const { scheduler, profile } = this.#cluster.world;
    scheduler.schedule(PROPOSE_EVERY_MS, () => {
      if (this.#stopped) return;
      let left = due + (profile.proposalsPerSecond * PROPOSE_EVERY_MS) / 1000;
      const leader = this.#cluster.newestLeader();
      const room = Math.min(MAX_PROPOSALS, MAX_OPEN - this.#calls.openCount);
      for (let i = 0; leader !== undefined && left >= 1 && i < room; i += 1, left -= 1) {
        this.applyThrough(leader, () => {});
      }
      this.#propose(left);
    });
  }

  #request(): void {
    const { nodes } = this.#cluster;
    const randomNode = nodes[randomInteger(this.#random, 0, nodes.length - 1)];
    const leader = this.#cluster.someLeader(this.#random);
    const node = this.#random.next() < 0.9 ? (leader ?? randomNode) : randomNode;
    if (node === undefined) return;
    const { profile } = this.#cluster.world;
    const requests = drawTurn(this.#random, drawRequest(this.#random, profile), profile);
    this.#runInProcess(node, (raft) => {
      for (const request of requests) this.#send(node, raft, request);
    });
  }

  /** Sends a request to a server right after a Raft event occurs on it. */
  #requestAtEvent(): void {
    const { nodes, world } = this.#cluster;
    const request = drawRequestAtEvent(this.#random, world.profile);
    this.#moments.wait(oneOf(this.#random, eventTriggers), 1, ({ node: { id } }) => {
      const node = nodes.find((one) => one.id === id);
      if (node === undefined || this.#stopped) return;
      this.#runInProcess(node, (raft) => this.#send(node, raft, request));
    });
  }

  /** Runs `act` in the node's process, provided that the node is running by then. */
  #runInProcess(node: SimNode, act: (raft: RaftNode) => void): void {
    node.process?.deliver(0, () => {
      if (node.raft !== null && node.raft.state() !== RaftState.Shutdown) act(node.raft);
    });
  }

  #send(node: SimNode, raft: RaftNode, request: ClientRequest): void {
    const { nodes } = this.#cluster;
    const target = nodes[randomInteger(this.#random, 0, nodes.length - 1)] ?? node;
    switch (request) {
      case 'apply': {
        const burst = this.#random.next() < 0.7 ? 1 : randomInteger(this.#random, 2, MAX_BURST);
        for (let i = 0; i < burst; i += 1) this.#apply(node, raft, () => {});
        break;
      }
      case 'read':
        this.#read(node, raft);
        break;
      case 'verify':
        this.#verify(node, raft);
        break;
      case 'barrier':
        this.#barrier(node, raft);
        break;
      case 'snapshot':
        if (this.#calls.countPending(request, node.process) >= MAX_SNAPSHOTS) break;
        this.#calls.track(node, request, raft.snapshot());
        break;
      case 'restore':
        this.#restore(node, raft);
        break;
      case 'reload':
        this.#reload(node, raft);
        break;
      case 'transfer':
        this.#calls.track(node, request, raft.leadershipTransfer());
        break;
      case 'transfer-to':
        this.#calls.track(
          node,
          request,
          raft.leadershipTransferToServer(target.id, target.address),
        );
        break;
      case 'add-voter': {
        const { id, address } = this.#withOperatorError(target);
        this.#change(node, request, id, (limit) => raft.addVoter(id, address, 0, limit));
        break;
      }
      case 'add-nonvoter': {
        const { id, address } = target;
        this.#change(node, request, id, (limit) => raft.addNonvoter(id, address, 0, limit));
        break;
      }
      case 'demote':
        this.#change(node, request, target.id, (limit) => raft.demoteVoter(target.id, 0, limit));
        break;
      case 'remove':
        this.#change(node, request, target.id, (limit) => raft.removeServer(target.id, 0, limit));
        break;
    }
  }

  #change(
    node: SimNode,
    kind: MemberChangeKind,
    id: ServerID,
    ask: (limit: CallLimit) => IndexFuture,
  ): void {
    const { checker } = this.#cluster.world;
    const limit = this.#drawLimit(node);
    const future = ask(limit);
    const ended = (error: Error | null): void => {
      if (error === null) checker.changed(node, { kind, id, index: future.index() });
    };
    this.#calls.track(node, kind, future, { limit, ended });
  }

  /**
   * Returns `addVoter` arguments with an occasional operator error: an address where nothing
   * listens (even for an existing member), or one that belongs to a different server ID.
   */
  #withOperatorError({ id, address }: SimNode): { readonly id: string; readonly address: string } {
    if (this.#calls.count % 5 === 0) return { id, address: 'sim:nobody' };
    return this.#calls.count % 5 === 1 ? { id: 'nobody', address } : { id, address };
  }

  /** Picks a short timeout, or sometimes none. */
  #timeoutMs(): number {
    return this.#random.next() < 0.3 ? 0 : randomInteger(this.#random, 20, 400);
  }

  #drawLimit(node: SimNode): CallLimit {
    return this.#calls.limit(node, this.#timeoutMs());
  }

  /** Picks a key-value operation, most often `set`. */
  #drawInput(): KeyValueInput {
    const key = this.#drawKey();
    const value = `v${this.#calls.count}`;
    const at = this.#random.next();
    if (at < 0.6) return { op: 'set', key, value };
    if (at < 0.75) return { op: 'append', key, value };
    if (at < 0.9) {
      const someone = this.#cluster.nodes.find(({ fsm }) => fsm !== null);
      return { op: 'cas', key, from: someone?.fsm?.get(key) ?? null, to: value };
    }
    return { op: 'delete', key };
  }

  #drawKey(): string {
    const generation = Math.floor(this.#calls.count / REQUESTS_PER_KEY_SET);
    const key = `k${randomInteger(this.#random, 1, KEYS)}`;
    return generation === 0 ? key : `${key}.${generation}`;
  }

  #apply(node: SimNode, raft: RaftNode, done: (index: number) => void): void {
    const { checker, profile } = this.#cluster.world;
    const input = this.#drawInput();
    const isLarge = profile.paddingBytes > 0 && this.#calls.count % LARGE_EVERY === 0;
    const paddingBytes = (this.#calls.count * 37) % (profile.paddingBytes + 1);
    const padding = '.'.repeat(isLarge ? LARGE_BYTES : paddingBytes);
    const command = utf8(`${commandOf(input)} #${this.#calls.count}${padding}`);
    const given = command.slice();
    const operation = this.#history.begin(input);
    this.#proposed += 1;
    const limit = this.#drawLimit(node);
    const future: ApplyFuture = raft.apply(given, limit);
    given.fill(0x23);
    const describe = (): string => `${future.outcome()} at ${future.index()}`;
    const ended = (): void => {
      const index = future.index();
      checker.outcome(node, command, future.outcome(), index);
      if (future.outcome() === 'not-applied') operation.denied();
      if (future.outcome() !== 'applied') return;
      this.#applied += 1;
      const response = future.response();
      if (!isResponse(response) || response.index !== index) {
        checker.violated(
          'accurate-outcomes',
          `unexpected response for entry ${index}: ${response}`,
        );
        return;
      }
      operation.completed(response.output);
      done(index);
    };
    this.#calls.track(node, 'apply', future, { limit, describe, ended });
  }

  #read(node: SimNode, raft: RaftNode, done = (): void => {}): void {
    const { checker } = this.#cluster.world;
    const floor = checker.facts.acknowledgedUpTo;
    const key = this.#drawKey();
    const operation = this.#history.begin({ op: 'get', key });
    const limit = this.#drawLimit(node);
    const ended = (error: Error | null): void => {
      const { fsm } = node;
      if (error !== null || fsm === null) return;
      checker.read(node, floor, fsm.state);
      operation.completed(fsm.get(key));
      done();
    };
    this.#calls.track(node, 'read', raft.readIndex(limit), { limit, ended });
  }

  /** Restores a new user snapshot. */
  #restore(node: SimNode, raft: RaftNode): void {
    const { checker } = this.#cluster.world;
    void newUserState(raft, checker, this.#calls.count).then(({ index, restore }) => {
      const limit = { timeout: this.#timeoutMs(), signal: undefined };
      const ended = (error: Error | null): void => {
        if (error === null) checker.facts.acknowledge(index);
      };
      this.#calls.track(node, 'restore', restore(limit), { limit, ended });
    });
  }

  #reload(node: SimNode, raft: RaftNode): void {
    const trailingLogs = randomInteger(this.#random, 0, 60);
    const snapshotThreshold = randomInteger(this.#random, 1, 40);
    const snapshotIntervalMs = randomInteger(this.#random, 50, 1000);
    node.reload(raft, { snapshotThreshold, snapshotIntervalMs }, trailingLogs);
  }

  #barrier(node: SimNode, raft: RaftNode): void {
    const { checker } = this.#cluster.world;
    const floor = checker.facts.acknowledgedUpTo;
    const limit = this.#drawLimit(node);
    const ended = (error: Error | null): void => {
      const state = node.fsm?.state;
      if (error === null && state !== undefined) checker.passed(node, floor, state);
    };
    this.#calls.track(node, 'barrier', raft.barrier(limit), { limit, ended });
  }

  #verify(node: SimNode, raft: RaftNode, done = (): void => {}): void {
    const { checker } = this.#cluster.world;
    const highestLeaderTerm = checker.facts.newestTermLed;
    const ended = (error: Error | null): void => {
      if (error !== null) return;
      checker.verified(node, raft.currentTerm(), highestLeaderTerm);
      done();
    };
    this.#calls.track(node, 'verify', raft.verifyLeader(), { ended });
  }
}
