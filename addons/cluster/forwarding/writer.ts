import type { ApplyFuture, ApplyOutcome, Timeout } from '../../../index.ts';
import { abortedBy, onAbort } from '../../../internal/abort.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { copyEntryData } from '../../../internal/slab.ts';
import { captureAsyncContext } from '../../../internal/time/async-context.ts';
import type { TimerHandle } from '../../../internal/time/clock.ts';
import { assertBytes } from '../../../internal/validators.ts';
import {
  abortOnSignal,
  asError,
  codeOf,
  commandSizeError,
  hasCode,
  parseTimeout,
} from '../../../raft/internal.ts';
import { DialError } from '../../admin/requests/admin-client.ts';
import { SendWindow, WINDOW_LIMITS } from '../../forwarding/send-window.ts';
import type { LocalServer } from '../local-server.ts';
import { type CommandResult, FULL_BATCH_BYTES } from './batch-format.ts';
import type { LeaderLink } from './leader-link.ts';
import type { LeaderRoute } from './leader-route.ts';
import type { LeaderService } from './leader-service.ts';
import { ResponseWindow } from './response-window.ts';
import { copyFailure, copyResponse, decodeResponse } from './responses.ts';
import { isFinal, RETRY_INTERVAL_MS } from './retry-policy.ts';
import { INVALID_COMMAND_CODES, Write } from './write.ts';
import { WriteTimeouts } from './write-timeouts.ts';

/** Stays below the leader's limit for one connection, so that reads and pings still get through. */
const MAX_BATCHES = 64;
const LARGE_RESPONSE_BYTES = 16 * 1024;

/** Where the writes in the window went: over a link, or to this server's own node. */
interface Destination {
  readonly link: LeaderLink | null;
}

/** True if the leader certainly did not look at the commands of a failed batch. */
function wasRefused(error: unknown): boolean {
  return error instanceof DialError || hasCode(error, 'ERR_PEER_ID_MISMATCH');
}

function mayRetry(error: Error): boolean {
  // A restore is meant to discard the commands that came before it.
  if (isFinal(error) || hasCode(error, 'ERR_ABORTED_BY_RESTORE')) return false;
  return !INVALID_COMMAND_CODES.includes(codeOf(error));
}

/** Applies this server's commands through the leader. It repeats only what was not applied. */
export class Writer {
  readonly #local: LocalServer;
  readonly #route: LeaderRoute;
  readonly #service: LeaderService;
  readonly #window: SendWindow<Write>;
  readonly #responses: ResponseWindow;
  readonly #timeouts: WriteTimeouts;
  readonly #detached = captureAsyncContext();
  #destination: Destination = { link: null };
  #isFlushScheduled = false;
  #isGreeting = false;
  #pause: TimerHandle | null = null;
  /** Why the latest attempt failed, for the message of a timeout. */
  #lastFailure: Error | null = null;

  constructor(
    local: LocalServer,
    route: LeaderRoute,
    service: LeaderService,
    limits = WINDOW_LIMITS,
  ) {
    this.#local = local;
    this.#route = route;
    this.#service = service;
    this.#window = new SendWindow(limits);
    this.#responses = new ResponseWindow(local.clock);
    this.#timeouts = new WriteTimeouts(local.clock, (...expired) => this.#expire(...expired));
    route.onLeader = () => {
      this.#lastFailure = null;
      this.#resume();
    };
    onAbort(local.closing, () => {
      this.#pause?.cancel();
      this.#timeouts.release();
      this.#failWaiting(asError(local.closing.reason));
    });
  }

  /** See `ClusterMember.apply`. */
  apply(command: Uint8Array | null, timeout: Timeout): ApplyFuture {
    if (command !== null) assertBytes('command', command);
    const { timeoutMs, signal } = parseTimeout(timeout);
    const { maxCommandSize } = this.#local.raft.access;
    const refusal = commandSizeError(command?.length ?? 0, maxCommandSize) ?? this.#refusal(signal);
    const write = new Write(this.#local.clock, refusal ? null : command && copyEntryData(command));
    if (refusal !== null) {
      write.fail(refusal);
      return write;
    }
    if (timeoutMs > 0) this.#timeouts.watch(write, timeoutMs);
    if (signal !== undefined)
      abortOnSignal(signal, write, (error) => this.#abandon([write], error));
    this.#window.push(write);
    // The node batches its own proposals. A follower collects the writes of this turn.
    if (this.#route.isLocal) this.#flush();
    else this.#scheduleFlush();
    return write;
  }

  #refusal(signal: AbortSignal | undefined): Error | null {
    const { closing } = this.#local;
    if (closing.aborted) return asError(closing.reason);
    return signal?.aborted === true ? abortedBy(signal) : this.#window.overflowError();
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled || this.#window.isEmpty) return;
    this.#isFlushScheduled = true;
    this.#local.clock.afterIO(() => {
      this.#isFlushScheduled = false;
      this.#detached(() => this.#flush());
    });
  }

  /** Sends as many writes as the window allows. It never waits between taking and sending one. */
  #flush(): void {
    if (this.#pause !== null || this.#window.isEmpty) return;
    let link: LeaderLink | null;
    try {
      link = this.#route.current();
    } catch (error) {
      return this.#refused(asError(error));
    }
    if (link !== this.#destination.link) {
      // The writes that a frozen leader holds must not keep others from its successor.
      this.#window.finishAll();
      this.#destination = { link };
    }
    if (link === null) this.#proposeHere();
    else if (link.maxCommandSize === null) this.#awaitGreeting(link);
    else this.#forward(link, link.maxCommandSize);
  }

  #proposeHere(): void {
    const { pause } = this.#service;
    if (pause !== null) return this.#pauseAfter(pause);
    const destination = this.#destination;
    for (let next = this.#window.take(); next !== undefined; next = this.#window.take()) {
      const write = next;
      write.learn('unknown');
      this.#service.propose(write.command, (future, error) => {
        this.#release(write, destination);
        if (error !== null)
          this.#failed(write, future.outcome(), future.index(), copyFailure(error));
        else this.#applied(write, future.index(), copyResponse, future.response());
      });
    }
  }

  #awaitGreeting(link: LeaderLink): void {
    if (this.#isGreeting) return;
    this.#isGreeting = true;
    void link.greeted
      .catch((thrown: unknown) => {
        if (link === this.#destination.link) this.#refused(asError(thrown));
      })
      .then(() => {
        this.#isGreeting = false;
        this.#flush();
      });
  }

  #forward(link: LeaderLink, maxCommandSize: number): void {
    while (link.batches < MAX_BATCHES) {
      const batch = this.#takeBatch(maxCommandSize);
      if (batch.length === 0) return;
      this.#responses.sent(this.#window.inFlight);
      void this.#send(link, batch);
    }
  }

  #takeBatch(maxCommandSize: number): Write[] {
    const batch: Write[] = [];
    const room = this.#responses.room(this.#window.inFlight);
    for (let batchBytes = 0; batchBytes < FULL_BATCH_BYTES && batch.length < room;) {
      const write = this.#window.take();
      if (write === undefined) break;
      // The leader would close the connection, and leave the other writes on it in doubt.
      const tooLarge = commandSizeError(write.sizeBytes, maxCommandSize);
      if (tooLarge === null) {
        write.learn('unknown');
        batch.push(write);
        batchBytes += write.sizeBytes;
      } else {
        this.#window.finish(write);
        write.fail(tooLarge);
      }
    }
    return batch;
  }

  async #send(link: LeaderLink, batch: Write[]): Promise<void> {
    const destination = this.#destination;
    let results: CommandResult[];
    try {
      results = await link.apply(batch.map(({ command }) => command));
    } catch (thrown) {
      const { aborted, reason } = this.#local.closing;
      const outcome = wasRefused(thrown) ? 'not-applied' : 'unknown';
      const error = asError(aborted ? reason : thrown);
      results = batch.map(() => ({ outcome, index: 0, response: null, error }));
    }
    const applied = results.filter(({ outcome }) => outcome === 'applied');
    const totalBytes = applied.reduce((sum, { response }) => sum + (response?.length ?? 0), 0);
    if (applied.length > 0) this.#responses.received(applied.length, totalBytes);
    batch.reverse();
    for (const { outcome, index, response, error } of results) {
      const write = batch.pop();
      if (write === undefined) return;
      this.#release(write, destination);
      if (error !== null) this.#failed(write, outcome, index, error);
      else this.#applied(write, index, decodeResponse, response);
      // Lets the caller drop a large response before the next one is decoded.
      if ((response?.length ?? 0) >= LARGE_RESPONSE_BYTES) await undefined;
    }
  }

  #release(write: Write, destination: Destination): void {
    if (destination === this.#destination) this.#window.finish(write);
    this.#scheduleFlush();
  }

  #applied<Raw>(write: Write, index: number, read: (raw: Raw) => unknown, raw: Raw): void {
    this.#lastFailure = null;
    write.learn('applied', index);
    try {
      write.succeed(read(raw));
    } catch (error) {
      write.fail(copyFailure(asError(error)));
    }
  }

  #failed(write: Write, outcome: ApplyOutcome, index: number, error: Error): void {
    const { closing } = this.#local;
    write.learn(outcome, index);
    if (outcome !== 'not-applied' || !mayRetry(error)) write.fail(error);
    else if (closing.aborted) write.fail(asError(closing.reason));
    else if (!write.isSettled) {
      this.#window.pushUrgent(write);
      this.#pauseAfter(error);
    }
  }

  #refused(error: Error): void {
    if (isFinal(error)) this.#failWaiting(error);
    else this.#pauseAfter(error);
  }

  /** Sends nothing for a moment, or until there is a new leader. */
  #pauseAfter(error: Error): void {
    if (this.#local.closing.aborted) return;
    this.#lastFailure = error;
    this.#pause ??= this.#local.clock.setTimer(RETRY_INTERVAL_MS, () => this.#resume());
  }

  #resume(): void {
    this.#pause?.cancel();
    this.#pause = null;
    this.#scheduleFlush();
  }

  #expire(writes: readonly Write[], timeoutMs: number): void {
    const cause = this.#lastFailure;
    const text = `it took longer than ${timeoutMs} ms${cause === null ? '' : `: ${cause.message}`}`;
    this.#abandon(writes, new RaftError('ERR_TIMEOUT', text, cause === null ? {} : { cause }));
  }

  #abandon(writes: readonly Write[], reason: Error): void {
    for (const write of writes) write.fail(reason);
    this.#window.dropSettled();
  }

  #failWaiting(reason: Error): void {
    for (const write of this.#window.drain()) write.fail(reason);
  }
}
