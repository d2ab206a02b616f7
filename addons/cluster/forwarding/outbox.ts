import type { ApplyOutcome, Timeout } from '../../../index.ts';
import { abortedBy, onAbort } from '../../../internal/abort.ts';
import { copyEntryData } from '../../../internal/memory/slab.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { captureAsyncContext } from '../../../internal/time/async-context.ts';
import type { TimerHandle } from '../../../internal/time/clock.ts';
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
import { ResponseWindow } from './response-window.ts';
import { copyFailure } from './responses.ts';
import { isFinal, RETRY_INTERVAL_MS } from './retry-policy.ts';
import { INVALID_COMMAND_CODES, Write } from './write.ts';
import { WriteTimeouts } from './write-timeouts.ts';

/** Where the writes in the window went: over a link, or to this server's own node. */
export interface Destination {
  readonly link: LeaderLink | null;
  isGreeted: boolean;
}

/** True if the leader certainly did not look at the commands of a failed batch. */
function wasRefused(error: unknown): boolean {
  if (error instanceof DialError) return true;
  return hasCode(error, 'ERR_PEER_ID_MISMATCH') || hasCode(error, 'ERR_NOT_LEADER');
}

/** Queues this server's commands or calls for the leader. It repeats only what was not applied. */
export abstract class Outbox {
  protected readonly window = new SendWindow<Write>(WINDOW_LIMITS);
  protected readonly responses: ResponseWindow;
  readonly #local: LocalServer;
  readonly #route: LeaderRoute;
  readonly #timeouts: WriteTimeouts;
  readonly #detached = captureAsyncContext();
  #destination: Destination = { link: null, isGreeted: false };
  #isFlushScheduled = false;
  #isGreeting = false;
  #pause: TimerHandle | null = null;
  /** Why the latest attempt failed, for the message of a timeout. */
  #lastFailure: Error | null = null;

  constructor(local: LocalServer, route: LeaderRoute) {
    this.#local = local;
    this.#route = route;
    this.responses = new ResponseWindow(local.clock);
    this.#timeouts = new WriteTimeouts(local.clock, (...expired) => this.#expire(...expired));
    route.onLeader.push(() => {
      this.#lastFailure = null;
      this.#resume();
    });
    onAbort(local.closing, () => {
      this.#pause?.cancel();
      this.#timeouts.release();
      this.#failWaiting(asError(local.closing.reason));
    });
  }

  /** Resolves once the leader has shown that it accepts this kind of batch. */
  protected abstract greet(link: LeaderLink): Promise<void>;

  /** Sends as many writes as the window allows. It never waits between taking and sending one. */
  protected abstract dispatch(destination: Destination): void;

  /** True if another attempt would not help. */
  protected isFinal(error: Error): boolean {
    // A restore is meant to discard the commands that came before it.
    if (isFinal(error) || hasCode(error, 'ERR_ABORTED_BY_RESTORE')) return true;
    // A full cluster may need an operator, and retries would hold back the commands that free space.
    if (hasCode(error, 'ERR_NO_SPACE')) return true;
    return INVALID_COMMAND_CODES.includes(codeOf(error));
  }

  /** Queues a copy of `command`, unless it is `invalid`. The caller then flushes the queue. */
  protected enqueue(command: Uint8Array | null, timeout: Timeout, invalid: Error | null): Write {
    const { timeoutMs, signal } = parseTimeout(timeout);
    const { maxCommandSize } = this.#local.raft.access;
    const refusal =
      invalid ?? commandSizeError(command?.length ?? 0, maxCommandSize) ?? this.#refusal(signal);
    const write = new Write(this.#local.clock, refusal ? null : command && copyEntryData(command));
    if (refusal !== null) {
      write.fail(refusal);
      return write;
    }
    if (timeoutMs > 0) this.#timeouts.watch(write, timeoutMs);
    if (signal !== undefined) abortOnSignal(signal, write, (error) => this.abandon([write], error));
    this.window.push(write);
    return write;
  }

  #refusal(signal: AbortSignal | undefined): Error | null {
    const { closing } = this.#local;
    if (closing.aborted) return asError(closing.reason);
    return signal?.aborted === true ? abortedBy(signal) : this.window.overflowError();
  }

  protected scheduleFlush(): void {
    if (this.#isFlushScheduled || this.window.isEmpty) return;
    this.#isFlushScheduled = true;
    this.#local.clock.afterIO(() => {
      this.#isFlushScheduled = false;
      this.#detached(() => this.flush());
    });
  }

  protected flush(): void {
    if (this.#pause !== null || this.window.isEmpty) return;
    let link: LeaderLink | null;
    try {
      link = this.#route.current();
    } catch (error) {
      return this.#refused(asError(error));
    }
    if (link !== this.#destination.link) {
      // The writes that a frozen leader holds must not keep others from its successor.
      this.window.finishAll();
      this.#destination = { link, isGreeted: false };
    }
    if (link === null || this.#destination.isGreeted) this.dispatch(this.#destination);
    else this.#awaitGreeting(link, this.#destination);
  }

  #awaitGreeting(link: LeaderLink, destination: Destination): void {
    if (this.#isGreeting) return;
    this.#isGreeting = true;
    void this.greet(link)
      .then(
        () => {
          destination.isGreeted = true;
        },
        (thrown: unknown) => {
          if (destination === this.#destination) this.#refused(asError(thrown));
        },
      )
      .then(() => {
        this.#isGreeting = false;
        this.flush();
      });
  }

  protected takeBatch({ link }: Destination): Write[] {
    const maxCommandSize = link?.maxCommandSize ?? this.#local.raft.access.maxCommandSize;
    const batch: Write[] = [];
    const room = this.responses.room(this.window.inFlight);
    for (let batchBytes = 0; batchBytes < FULL_BATCH_BYTES && batch.length < room;) {
      const write = this.window.take();
      if (write === undefined) break;
      // The leader would close the connection, and leave the other writes on it in doubt.
      const tooLarge = commandSizeError(write.sizeBytes, maxCommandSize);
      if (tooLarge === null) {
        write.learn('unknown');
        batch.push(write);
        batchBytes += write.sizeBytes;
      } else {
        this.window.finish(write);
        write.fail(tooLarge);
      }
    }
    if (batch.length > 0) this.responses.sent(this.window.inFlight);
    return batch;
  }

  /** Returns the result of each unanswered command in a batch that has failed. */
  protected resultOfLost(thrown: unknown): CommandResult {
    const { aborted, reason } = this.#local.closing;
    const outcome = wasRefused(thrown) ? 'not-applied' : 'unknown';
    return { outcome, index: 0, response: null, error: asError(aborted ? reason : thrown) };
  }

  protected release(write: Write, destination: Destination): void {
    if (destination === this.#destination) this.window.finish(write);
    this.scheduleFlush();
  }

  protected applied<Raw>(write: Write, index: number, read: (raw: Raw) => unknown, raw: Raw): void {
    this.#lastFailure = null;
    write.learn('applied', index);
    try {
      write.succeed(read(raw));
    } catch (error) {
      write.fail(copyFailure(asError(error)));
    }
  }

  protected failed(write: Write, outcome: ApplyOutcome, index: number, error: Error): void {
    const { closing } = this.#local;
    write.learn(outcome, index);
    if (outcome !== 'not-applied' || this.isFinal(error)) write.fail(error);
    else if (closing.aborted) write.fail(asError(closing.reason));
    else if (!write.isSettled) {
      this.window.pushUrgent(write);
      this.pauseAfter(error);
    }
  }

  #refused(error: Error): void {
    if (this.isFinal(error)) this.#failWaiting(error);
    else this.pauseAfter(error);
  }

  /** Sends nothing for a moment, or until there is a new leader. */
  protected pauseAfter(error: Error): void {
    if (this.#local.closing.aborted) return;
    this.#lastFailure = error;
    this.#pause ??= this.#local.clock.setTimer(RETRY_INTERVAL_MS, () => this.#resume());
  }

  #resume(): void {
    this.#pause?.cancel();
    this.#pause = null;
    this.scheduleFlush();
  }

  #expire(writes: readonly Write[], timeoutMs: number): void {
    const cause = this.#lastFailure;
    const text = `it took longer than ${timeoutMs} ms${cause === null ? '' : `: ${cause.message}`}`;
    this.abandon(writes, new RaftError('ERR_TIMEOUT', text, cause === null ? {} : { cause }));
  }

  /** Fails writes whose callers have given up. */
  protected abandon(writes: readonly Write[], reason: Error): void {
    for (const write of writes) write.fail(reason);
    this.window.dropSettled();
  }

  #failWaiting(reason: Error): void {
    for (const write of this.window.drain()) write.fail(reason);
  }
}
