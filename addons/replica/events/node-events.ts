import {
  type Configuration,
  type Log,
  type Observation,
  type OpenSnapshot,
  type Raft,
  RaftState,
  type RPC,
  raftStateToString,
} from '../../../index.ts';
import { onAbort } from '../../../internal/abort.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { runMicrotask } from '../../../internal/time/microtask.ts';
import { sleep } from '../../../internal/time/wait.ts';
import { isPromiseLike } from '../../../internal/type-guards.ts';
import { inConfiguration } from '../../../raft/internal.ts';
import { withDeadline } from '../../forwarding/retry.ts';
import { BuiltInMachine } from '../commands/built-in.ts';
import { type AnyMachine, decodeMachineCommand } from '../commands/state-machine.ts';
import {
  ReplicaEventHub,
  type ReplicaEvents,
  type ReplicaListener,
  type ReplicaListeners,
} from './listeners.ts';
import { SnapshotRequests } from './snapshot-requests.ts';
import { decodeSnapshot, type SnapshotStream } from './snapshot-stream.ts';

/** The polling interval while a configuration is uncommitted. */
const COMMIT_WAIT_MS = 50;
/** How long "refresh" listeners have to start delivering a snapshot. */
const REFRESH_TIMEOUT_MS = 30_000;

/** How long an "apply" listener may block the replica before a warning is logged. */
const SLOW_MS = 5000;
const SLOW_LISTENER =
  'an "apply" listener is blocking this replica: it must not wait for apply(), sync(), a lock or a job';

/** Options for {@link NodeEvents}. */
export interface NodeEventsOptions {
  /** The user's state machines by name (`''` is the main one). Only their commands emit events. */
  readonly machines: Readonly<Record<string, AnyMachine>>;
  readonly listeners: ReplicaListeners;
  readonly logger: Logger;
  readonly clock: Clock;
  /** Aborted when this replica closes. */
  readonly closing: AbortSignal;
}

/** Translates Raft node activity into replica events. */
export class NodeEvents {
  readonly #hub: ReplicaEventHub;
  readonly #machines: Readonly<Record<string, AnyMachine>>;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #closing: AbortSignal;
  #raft: Raft | null = null;
  /** The last committed configuration; `null` until the replica is ready. */
  #members: Configuration | null = null;
  #isUpdateScheduled = false;

  constructor({ machines, listeners, logger, clock, closing }: NodeEventsOptions) {
    this.#hub = new ReplicaEventHub(logger, listeners);
    this.#machines = machines;
    this.#logger = logger;
    this.#clock = clock;
    this.#closing = closing;
  }

  /** See `Replica.on`. */
  on<T extends keyof ReplicaEvents>(type: T, listener: ReplicaListener<T>): () => void {
    return this.#hub.on(type, listener);
  }

  /** Creates the interceptor that lets listeners supply a snapshot instead of the leader's. */
  newSnapshotRequests(deliver: (rpc: RPC) => void): SnapshotRequests {
    return new SnapshotRequests({
      deliver,
      logger: this.#logger,
      canLoad: () => this.#hub.has('refresh'),
      load: (index) => this.#loadSnapshot(index),
    });
  }

  /** Called when the Raft node has started. */
  started(raft: Raft): void {
    this.#raft = raft;
    raft.registerObserver({ observe: (observation) => this.#observe(observation) });
    this.#changeState(raft.state());
  }

  /** Called when the replica is ready. Enables "join" and "leave" events. */
  ready(): void {
    this.#syncMembers();
  }

  /** Called when a configuration is committed. */
  configured(configuration: Configuration): void {
    const before = this.#members;
    if (before === null) return;
    this.#members = configuration;
    for (const server of configuration.servers) {
      if (!inConfiguration(before, server.id)) this.#emitDeferred('join', server);
    }
    for (const server of before.servers) {
      if (!inConfiguration(configuration, server.id)) this.#emitDeferred('leave', server);
    }
  }

  /**
   * Called after a snapshot restore. The node adopts the snapshot's configuration only after this
   * call, so the membership is compared once the applied index has advanced.
   */
  restored(): void {
    this.changed();
    const raft = this.#raft;
    if (raft === null || this.#members === null) return;
    const next = raft.waitForApplied(raft.appliedIndex() + 1).error();
    void next.then(() => this.#clock.afterIO(() => this.#syncMembers()));
  }

  /**
   * Called after a state machine applies a command. If there are "apply" listeners, returns a
   * promise that blocks the next command until this one is on the local disk and the listeners,
   * which may store it elsewhere, have finished.
   *
   * On close, the replica stops waiting for a listener that may still be storing a command. No
   * later commands are emitted, because listeners could otherwise store them with a gap.
   */
  applied(
    name: string,
    { index, data }: Pick<Log, 'index' | 'data'>,
    version: number,
  ): Promise<void> | undefined {
    const machine = this.#machines[name];
    if (machine === undefined) return undefined;
    this.changed();
    if (!this.#hub.has('apply') || data === null || this.#closing.aborted) return undefined;
    // A map's parsed commands are internal, so listeners receive the command as submitted.
    const decode = () =>
      machine instanceof BuiltInMachine
        ? msgpackCodec.decode(data)
        : decodeMachineCommand(machine, data, version);
    const event = () => ({ index, machine: name, command: decode() });
    const stored = this.#emitWhenDurable(index, event);
    // Avoid Promise.race with a long-lived close promise: it would retain every race, and therefore
    // every command, until the replica closes.
    return new Promise((resolve) => {
      const slow = this.#clock.setTimer(SLOW_MS, () => this.#logger.warn({ index }, SLOW_LISTENER));
      const end = (): void => {
        slow.cancel();
        stopListening();
        resolve();
      };
      const stopListening = onAbort(this.#closing, end);
      void stored.then(end);
    });
  }

  async #emitWhenDurable(index: number, event: () => ReplicaEvents['apply']): Promise<void> {
    try {
      await this.#raft?.access.untilSynced(index);
    } catch {
      return; // The node is stopping, and will replay the command on restart.
    }
    if (this.#closing.aborted) return;
    await Promise.all(this.#hub.emitEach('apply', event).filter(isPromiseLike));
  }

  /**
   * Gets a snapshot from the listeners. Rejects if they take too long; the leader then sends its
   * own.
   */
  #loadSnapshot(index: number): Promise<OpenSnapshot | null> {
    const failure = 'the "refresh" listeners did not return a snapshot';
    const limit = { clock: this.#clock, closing: this.#closing, timeout: REFRESH_TIMEOUT_MS };
    return withDeadline({ ...limit, failure }, () => this.#askForSnapshot(index));
  }

  /** Asks the listeners for a snapshot that covers `index`. */
  async #askForSnapshot(index: number): Promise<OpenSnapshot | null> {
    for (const result of this.#hub.emit('refresh', { index })) {
      const stream = (await result) as SnapshotStream | null | undefined;
      if (stream) return decodeSnapshot(stream);
    }
    return null;
  }

  #observe({ data }: Observation): undefined {
    if (data.kind === 'RaftState') this.#changeState(data.state);
    else if (data.kind === 'HeartbeatTimeoutObservation')
      this.#emitDeferred('heartbeatTimeout', undefined);
    else if (data.kind === 'ElectionObservation')
      this.#emitDeferred('startElection', { term: data.term });
  }

  #changeState(state: RaftState): void {
    this.#emitDeferred('stateChanged', raftStateToString(state));
    if (state === RaftState.Leader) this.#emitDeferred('leader', undefined);
    if (state === RaftState.Candidate) this.#emitDeferred('candidate', undefined);
    if (state === RaftState.Follower) this.#emitDeferred('follower', undefined);
  }

  /** Emits in a microtask, so that listeners cannot interrupt the node's current step. */
  #emitDeferred<T extends keyof ReplicaEvents>(type: T, event: ReplicaEvents[T]): void {
    runMicrotask(() => void this.#hub.emit(type, event));
  }

  /** Schedules one "updated" event for all commands applied in this event loop turn. */
  changed(): void {
    if (this.#isUpdateScheduled || !this.#hub.has('updated')) return;
    this.#isUpdateScheduled = true;
    this.#clock.afterIO(() => {
      this.#isUpdateScheduled = false;
      this.#hub.emit('updated', undefined);
    });
  }

  /** Emits "join" and "leave" events once the latest configuration is committed. */
  #syncMembers(): void {
    const raft = this.#raft;
    if (raft === null || this.#closing.aborted) return;
    const members = raft.getConfiguration();
    this.#members ??= members.configuration();
    if (members.index() <= raft.commitIndex()) return this.configured(members.configuration());
    void sleep(this.#clock, COMMIT_WAIT_MS, this.#closing).then(() => this.#syncMembers());
  }
}
