import type {
  CallHandlers,
  ClusterMember,
  ClusterOptions,
} from '../../addons/cluster/cluster-member.ts';
import {
  CallRun,
  encodeCall,
  type Handlers,
  passOnThrown,
  readHandlers,
} from '../../addons/cluster/forwarding/call-run.ts';
import {
  copyFailure,
  copyResponse,
  decodeResponse,
} from '../../addons/cluster/forwarding/responses.ts';
import { LeaderJobs } from '../../addons/cluster/forwarding/while-leader.ts';
import { Write } from '../../addons/cluster/forwarding/write.ts';
import { decodeMeta, encodeMeta } from '../../addons/cluster/meta.ts';
import { readTimeout } from '../../addons/forwarding/call-timeout.ts';
import { assertJob } from '../../addons/forwarding/job.ts';
import { watchLeader } from '../../addons/forwarding/leader.ts';
import { abortedBy } from '../../internal/abort.ts';
import { assertOptions, throwInvalid } from '../../internal/checks.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { runMicrotask } from '../../internal/time/microtask.ts';
import { isError } from '../../internal/type-guards.ts';
import { assertBytes, assertString, oneOf } from '../../internal/validators.ts';
import * as errors from '../../raft/call-errors.ts';
import { type ServerID, votersOf } from '../../raft/configuration.ts';
import { asError, ErrCantBootstrap, ErrRaftShutdown } from '../../raft/errors.ts';
import { futureOf, rejectedFuture } from '../../raft/future.ts';
import { RaftState } from '../../raft/state.ts';
import { abortOnSignal, parseTimeout, type Timeout } from '../../raft/timeout.ts';
import { commandSizeError } from '../../raft/validate-command.ts';
import { FakeRaft } from './fake-raft.ts';

const readFault = oneOf('refused', 'request-lost', 'response-lost');

/**
 * A test double for code that uses a `ClusterMember`. It follows the role and the configuration of
 * a {@link FakeRaft}, whose FSM also receives the commands of a follower. Its own handlers answer its
 * calls, whichever server leads. Instead of waiting for a leader, a call fails at once, as it would
 * at its timeout. `join` succeeds, and `init` fails.
 *
 * @example
 * ```ts
 * import { FakeClusterMember, FakeRaft, MockFSM } from 'quorate/testing';
 *
 * const fsm = new MockFSM();
 * const cluster = new FakeClusterMember(new FakeRaft(fsm));
 * cluster.failNextApply('response-lost');
 * console.log((await cluster.apply(new Uint8Array([1])).error())?.code, fsm.logs().length);
 * ```
 * ```text
 * ERR_OUTCOME_UNKNOWN 1
 * ```
 *
 * @experimental
 */
export class FakeClusterMember<
  Meta extends object = Record<string, unknown>,
  Calls extends CallHandlers = CallHandlers,
> implements ClusterMember<Meta, Calls>
{
  readonly #raft: FakeRaft;
  readonly #metas = new Map<ServerID, Uint8Array | null>();
  readonly #faults: ReturnType<typeof readFault>[] = [];
  readonly #closing = new AbortController();
  readonly #jobs: LeaderJobs;
  readonly #handlers: Handlers;
  readonly #runs = new Set<CallRun>();
  readonly #callFaults: ReturnType<typeof readFault>[] = [];
  /** Shows that the FSM has caught up with the current leader or restore. */
  #barrier: Promise<unknown> | null = null;
  #hasLeft = false;

  /** Takes the same options as `serveCluster`. */
  constructor(raft: FakeRaft, options: ClusterOptions<Meta, Calls> = {}) {
    if (!(raft instanceof FakeRaft)) throwInvalid('raft', 'a FakeRaft', raft);
    this.#raft = raft;
    const { meta, calls } = assertOptions('options', options, ['meta', 'calls']);
    this.#metas.set(raft.self.id, encodeMeta(meta));
    this.#handlers = readHandlers(calls);
    const abortRuns = (reason: Error): void => {
      this.#barrier = null;
      for (const run of this.#runs) run.abort(reason);
    };
    const lost = () =>
      raft.state() === RaftState.Shutdown ? ErrRaftShutdown : new errors.ErrLeadershipLost();
    watchLeader(raft, () => abortRuns(lost()));
    raft.onUserRestore(() => abortRuns(new errors.ErrAbortedByRestore()));
    this.#closing.signal.addEventListener('abort', () => abortRuns(ErrRaftShutdown));
    const host = { clock: systemClock, logger: silentLogger, closing: this.#closing.signal };
    this.#jobs = new LeaderJobs(raft, raft, { ...host, id: raft.self.id });
    const observe = (): undefined => {
      if (raft.state() === RaftState.Shutdown) this.#closing.abort(ErrRaftShutdown);
    };
    raft.registerObserver({ observe });
    observe();
  }

  /** Sets a server's `meta`. For the others, it starts as `null`, as if they could not be asked. */
  setMeta(id: ServerID, meta: Meta | null): void {
    this.#metas.set(assertString('id', id), meta === null ? null : encodeMeta(meta));
  }

  /**
   * Fails one more of the next commands. `refused` gives `ERR_NOT_APPLIED`. The other two give
   * `ERR_OUTCOME_UNKNOWN`, and only after `response-lost` has the FSM applied the command.
   */
  failNextApply(fault: 'refused' | 'request-lost' | 'response-lost'): void {
    this.#faults.push(readFault('fault', fault));
  }

  /** Like {@link failNextApply}, for the next calls. Only after `response-lost` has the handler run. */
  failNextCall(fault: 'refused' | 'request-lost' | 'response-lost'): void {
    this.#callFaults.push(readFault('fault', fault));
  }

  readonly init: ClusterMember['init'] = () => rejectedFuture(ErrCantBootstrap);

  readonly join: ClusterMember['join'] = () => this.#call(0, false, () => {});

  readonly apply: ClusterMember['apply'] = (command, timeout) => {
    if (command !== null) assertBytes('command', command);
    const write = new Write(systemClock, null, true);
    const refusal = this.#refusal(timeout, true);
    const fault = refusal === null ? this.#faults.shift() : undefined;
    const lost = () => new RaftError('ERR_CONNECTION_LOST', `injected fault: ${fault}`);
    if (fault === 'request-lost') write.learn('unknown');
    if (refusal !== null || fault === 'refused' || fault === 'request-lost') {
      write.fail(refusal ?? lost());
      return write;
    }
    const future = this.#raft.asLeader(() => this.#raft.applyEntry({ data: command }, timeout));
    const finish = (): void => {
      const { failure } = future;
      if (fault !== undefined) write.learn('unknown');
      else write.learn(failure === null ? 'applied' : future.outcome(), future.index());
      try {
        if (fault !== undefined || failure !== null) throw failure ?? lost();
        write.succeed(copyResponse(future.response()));
      } catch (thrown) {
        write.fail(copyFailure(asError(thrown)));
      }
    };
    // A later command could change the response. A failure gets its outcome after this callback.
    future.whenSettled(() => (future.failure === null ? finish() : runMicrotask(finish)));
    return write;
  };

  readonly call = ((name: string, argument?: unknown, timeout?: Timeout) => {
    const encoded = encodeCall(name, argument);
    const command = isError(encoded) ? null : encoded.slice();
    const call = new Write(systemClock, null, true);
    const refusal = isError(encoded)
      ? encoded
      : (commandSizeError(encoded.length) ?? this.#refusal(timeout, true));
    const fault = refusal === null ? this.#callFaults.shift() : undefined;
    const lost = () => new RaftError('ERR_CONNECTION_LOST', `injected fault: ${fault}`);
    if (fault === 'request-lost') call.learn('unknown');
    if (refusal !== null || fault === 'refused' || fault === 'request-lost') {
      call.fail(refusal ?? lost());
      return call;
    }
    const run = new CallRun(0, ({ outcome, response, error }) => {
      this.#runs.delete(run);
      if (fault !== undefined) return call.fail(lost());
      call.learn(outcome);
      if (error === null) return call.succeed(decodeResponse(response));
      return passOnThrown(call, outcome, error) || call.fail(error);
    });
    const giveUp = (error: Error): void => {
      call.fail(error);
      run.abort(new RaftError('ERR_ABORTED', 'the caller has given up'));
    };
    const { timeoutMs, signal } = parseTimeout(readTimeout(timeout));
    const expire = () =>
      giveUp(new RaftError('ERR_TIMEOUT', `it took longer than ${timeoutMs} ms`));
    const timer = timeoutMs > 0 ? systemClock.setTimer(timeoutMs, expire) : null;
    call.whenSettled(() => timer?.cancel());
    abortOnSignal(signal, call, giveUp);
    void this.#whenCaughtUp(() => {
      const refusal = this.#refusal(0, true);
      if (refusal !== null) call.fail(refusal);
      if (call.isSettled) return;
      call.learn('unknown');
      this.#runs.add(run);
      void run.run(this.#handlers, command);
    });
    return call;
  }) as ClusterMember<Meta, Calls>['call'];

  readonly readIndex: ClusterMember['readIndex'] = (timeout) =>
    this.#call(timeout, true, () => this.#raft.asLeader(() => this.#raft.readIndex(timeout)));

  readonly leader: ClusterMember<Meta>['leader'] = (timeout) =>
    this.#call(timeout, true, () => this.#withMeta(this.#raft.leaderWithID()));

  readonly members: ClusterMember<Meta>['members'] = (timeout) =>
    this.#call(timeout, false, () => this.#raft.status().members.map((one) => this.#withMeta(one)));

  readonly whileLeader: ClusterMember['whileLeader'] = (job) => {
    assertJob(job);
    return this.#jobs.whileLeader(job);
  };

  readonly leave: ClusterMember['leave'] = (timeout) => {
    if (this.#hasLeft) return futureOf(Promise.resolve());
    return this.#call(timeout, true, () => {
      const raft = this.#raft;
      const voters = votersOf(raft.getConfiguration().configuration());
      if (raft.state() === RaftState.Leader && voters.length === 1) {
        throw new RaftError('ERR_NO_QUORUM', 'this server is the last voter');
      }
      raft.loseLeadership();
      this.#hasLeft = true;
    });
  };

  /** Shuts down its {@link FakeRaft} at the end of an `await using` block, which ends its jobs. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#raft[Symbol.asyncDispose]();
  }

  async #whenCaughtUp(start: () => void): Promise<void> {
    const raft = this.#raft;
    this.#barrier ??= raft.asLeader(() => raft.barrier()).error();
    const barrier = this.#barrier;
    await barrier;
    return barrier === this.#barrier ? start() : this.#whenCaughtUp(start);
  }

  #withMeta<Server extends { readonly id: ServerID }>(server: Server) {
    return { ...server, meta: decodeMeta<Meta>(this.#metas.get(server.id)) };
  }

  #call<T>(timeout: Timeout | undefined, needsLeader: boolean, run: () => T | PromiseLike<T>) {
    const refusal = this.#refusal(timeout, needsLeader);
    return futureOf(new Promise<T>((done, fail) => (refusal ? fail(refusal) : done(run()))));
  }

  #refusal(timeout: Timeout | undefined, needsLeader: boolean): Error | null {
    const { signal } = parseTimeout(readTimeout(timeout));
    if (this.#closing.signal.aborted) return ErrRaftShutdown;
    if (signal?.aborted) return abortedBy(signal);
    if (this.#hasLeft) return new RaftError('ERR_REMOVED', 'this server was removed');
    const lacksLeader = needsLeader && this.#raft.leader() === '';
    return lacksLeader ? new RaftError('ERR_TIMEOUT', 'no leader is known') : null;
  }
}
