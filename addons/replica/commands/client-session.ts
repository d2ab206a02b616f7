import type { ServerID } from '../../../index.ts';
import { bytesEqual } from '../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../internal/random.ts';
import { RingBuffer } from '../../../internal/ring-buffer.ts';
import { cappedBackoffMs } from '../../../internal/time/backoff.ts';
import { SendWindow } from '../../forwarding/send-window.ts';
import { LOCKS } from '../locks/lock-command.ts';
import { randomName } from '../random-name.ts';
import { REPLICA_LIMITS } from '../replica-limits.ts';
import type { NoopEntry, SessionCommand, SessionEntry } from './entry.ts';
import type { Session } from './session-table.ts';
import type { VersionList } from './version-list.ts';

/** The state machine versions that a session reports to the cluster. */
export interface MachineVersions {
  /** The versions that this process's code supports. */
  readonly supportedVersions: VersionList;
  /** Returns the active version as of this replica's last applied entry. */
  versionOf(machine: string): number;
}

/** A command submitted by a caller. */
export interface Command {
  readonly machine: string;
  readonly data: Uint8Array;
  /** See {@link SessionCommand.token}. Default: none. */
  readonly token?: number | undefined;
  /** If true, the command is sent ahead of queued commands, even if the window is full. Default: false. */
  readonly isUrgent?: boolean;
}

/** The outcome of a command. */
export type CommandOutcome =
  | { readonly kind: 'applied'; readonly response: unknown }
  /** Not applied, and never will be. `error` is set if the command was rejected. */
  | { readonly kind: 'not-applied'; readonly error: Error | null }
  /** The command may have been applied, may still be applied, or may never be. */
  | { readonly kind: 'unknown' };

/** An input to a {@link ClientSession}. */
export type SessionInput =
  /** A caller submits a command. */
  | { readonly kind: 'submit'; readonly command: Command }
  /** The caller has stopped waiting for a command. */
  | { readonly kind: 'abandon'; readonly command: Command }
  /** The leader was unreachable, or did not apply every entry of this attempt. */
  | { readonly kind: 'failed'; readonly attempt: number }
  /** The leader permanently rejected a command in this attempt, for example as too large. */
  | {
      readonly kind: 'refused';
      readonly attempt: number;
      readonly number: number;
      /** More commands that it rejected for the same reason. */
      readonly others?: readonly number[];
      readonly error: Error;
    }
  /** The leader was too busy for this entry and later ones, but accepted those before it. */
  | { readonly kind: 'busy'; readonly entry: SessionCommand | NoopEntry }
  /** The backoff delay has elapsed. */
  | { readonly kind: 'retry' }
  /** A leader is available, or a snapshot replaced part of the log: resend everything. */
  | { readonly kind: 'resend' }
  /** Opens the session, unless it is already open or opening. */
  | { readonly kind: 'open' }
  /** The local state machine has accepted an entry from this server. */
  | {
      readonly kind: 'accepted';
      readonly entry: SessionCommand | NoopEntry;
      readonly outcome: CommandOutcome;
    }
  /** This server's session may have changed. `opened` is the ID in the triggering open entry. */
  | {
      readonly kind: 'session';
      readonly session: Session | undefined;
      readonly opened: string | null;
    };

/** An effect requested by a {@link ClientSession}. Effects must be performed in order. */
export type SessionEffect =
  /** Sends entries to the leader, in order. */
  | { readonly kind: 'send'; readonly attempt: number; readonly entries: readonly SessionEntry[] }
  /** Sets the `retry` timer, replacing any earlier one. */
  | { readonly kind: 'wait'; readonly delayMs: number }
  /** Reports the outcome to the caller. Emitted once per command. */
  | { readonly kind: 'settle'; readonly command: Command; readonly outcome: CommandOutcome };

const MIN_BACKOFF_MS = 10;
const MAX_BACKOFF_MS = 500;
/** The number of failures after which the backoff stops growing. */
const MAX_BACKOFF_ROUND = 8;

/** A command that is queued or in flight. */
interface PendingCommand {
  readonly command: Command;
  readonly sizeBytes: number;
  /** True once the command has a sequence number and may be in the log. */
  isSent: boolean;
  /** True once the caller has received an outcome. */
  isSettled: boolean;
  /** The error with which the leader rejected the command, if any. */
  refusal: Error | null;
  /** The copy that was sent last. A busy response to an earlier copy is stale. */
  lastSent: SessionEntry | null;
}

const UNKNOWN: CommandOutcome = { kind: 'unknown' };

/**
 * Ensures that this process's commands are applied exactly once and in order, despite leader and
 * connection failures. Commands carry sequence numbers and are resent, oldest first, after each
 * failure; the replicated {@link SessionTable} drops duplicates. Responses come from the local
 * state machine, so a successful command is visible to local reads.
 *
 * Performs no I/O: time, randomness and the network are inputs and effects.
 */
export class ClientSession {
  readonly #server: ServerID;
  readonly #machines: MachineVersions;
  readonly #random: Random;
  #id: string;
  #state: 'closed' | 'opening' | 'open' = 'closed';
  /** The ID of this server's current session, according to the local session table. */
  #current = '';
  /** The next sequence number. */
  #next = 1;
  readonly #window: SendWindow<PendingCommand>;
  /** Sent commands, with consecutive sequence numbers up to `#next - 1`. */
  readonly #inFlight = new RingBuffer<PendingCommand>();
  readonly #pending = new Map<Command, PendingCommand>();
  /** Incremented on each retry, so that results of earlier attempts are ignored. */
  #attempt = 1;
  #failures = 0;
  #isBackingOff = false;
  /** The first sequence number that a busy leader rejected. Sending pauses until it is resent. */
  #resendFrom: number | null = null;
  #effects: SessionEffect[] = [];

  /** @param random generates the session ID */
  constructor(
    server: ServerID,
    machines: MachineVersions,
    random: Random,
    limits = REPLICA_LIMITS,
  ) {
    this.#server = server;
    this.#machines = machines;
    this.#random = random;
    this.#window = new SendWindow(limits);
    this.#id = randomName(this.#random);
  }

  /** True once this process's session, and with it its versions, are in the log. */
  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** Handles one input and returns the effects to perform. */
  step(input: SessionInput): readonly SessionEffect[] {
    this.#effects = [];
    this.#dispatch(input);
    return this.#effects;
  }

  #dispatch(input: SessionInput): void {
    switch (input.kind) {
      case 'submit':
        return this.#submit(input.command);
      case 'abandon':
        return this.#abandon(input.command);
      case 'failed':
        if (input.attempt === this.#attempt) this.#backOff();
        return;
      case 'refused':
        if (input.attempt === this.#attempt) this.#onRejected(input);
        return;
      case 'busy':
        return this.#onBusy(input.entry);
      case 'retry':
        if (this.#isBackingOff) this.#resend();
        else if (this.#resendFrom !== null) this.#sendFrom(this.#resendFrom);
        return;
      case 'resend':
        this.#failures = 0;
        return this.#resend();
      case 'open':
        return this.#send([]);
      case 'accepted':
        return this.#onAccepted(input.entry, input.outcome);
      case 'session':
        return this.#onSessionChanged(input.session, input.opened);
    }
  }

  #submit(command: Command): void {
    const pending = {
      command,
      sizeBytes: command.data.length,
      isSent: false,
      isSettled: false,
      refusal: null,
      lastSent: null,
    };
    this.#pending.set(command, pending);
    // Locks have their own limit: a burst of writes must not make a renewal or release fail.
    const error = command.machine === LOCKS ? null : this.#window.overflowError();
    if (error !== null) {
      this.#settle(pending, { kind: 'not-applied', error });
      return;
    }
    if (command.isUrgent === true) this.#window.pushUrgent(pending);
    else this.#window.push(pending);
    this.#send([]);
  }

  #abandon(command: Command): void {
    const pending = this.#pending.get(command);
    if (pending === undefined) return;
    this.#settle(pending, pending.isSent ? UNKNOWN : { kind: 'not-applied', error: null });
    this.#window.dropSettled();
  }

  /** Resends all in-flight commands, followed by as many queued ones as fit. */
  #resend(): void {
    this.#attempt += 1;
    this.#isBackingOff = false;
    if (this.#state === 'opening') this.#state = 'closed';
    this.#sendFrom(this.#oldest());
  }

  /** Resends the in-flight commands from sequence number `from`, followed by queued ones. */
  #sendFrom(from: number): void {
    this.#resendFrom = null;
    const first = this.#oldest();
    const entries: SessionEntry[] = [];
    for (let i = Math.max(from - first, 0); i < this.#inFlight.length; i += 1) {
      const pending = this.#inFlight.at(i);
      if (pending !== undefined) entries.push(this.#buildEntry(pending, first + i));
    }
    this.#send(entries);
  }

  /** Sends `entries`, followed by queued commands up to the in-flight limits. */
  #send(entries: SessionEntry[]): void {
    if (this.#isBackingOff || this.#resendFrom !== null) return;
    if (this.#state !== 'open') {
      if (this.#state === 'opening') return;
      this.#state = 'opening';
      entries.push({
        kind: 'open',
        server: this.#server,
        session: this.#id,
        replaces: this.#current,
        machines: this.#machines.supportedVersions,
      });
    }
    while (this.#state === 'open') {
      const pending = this.#window.take(true);
      if (pending === undefined) break;
      pending.isSent = true;
      this.#inFlight.push(pending);
      entries.push(this.#buildEntry(pending, this.#next));
      this.#next += 1;
    }
    if (entries.length > 0) this.#effects.push({ kind: 'send', attempt: this.#attempt, entries });
  }

  /**
   * Builds the entry for a command. An abandoned or rejected command becomes a no-op (`nothing`)
   * with the same sequence number. Consuming the number unblocks later commands, and ensures that a
   * delayed copy of the original is dropped.
   */
  #buildEntry(pending: PendingCommand, number: number): SessionEntry {
    pending.lastSent = this.#entryOf(pending, number);
    return pending.lastSent;
  }

  #entryOf({ command, isSettled, refusal }: PendingCommand, number: number): SessionEntry {
    const own = { server: this.#server, session: this.#id, number };
    if (isSettled || refusal !== null) return { kind: 'nothing', ...own };
    const { machine, data, token = null } = command;
    const version = this.#machines.versionOf(machine);
    return { kind: 'command', ...own, machine, version, data, token };
  }

  #backOff(): void {
    this.#attempt += 1;
    this.#isBackingOff = true;
    this.#wait();
  }

  /**
   * Schedules a resend from the rejected entry. The attempt continues, so that a failure of the
   * entries that the leader did accept is still noticed.
   */
  #onBusy(entry: SessionCommand | NoopEntry): void {
    if (this.#isBackingOff || entry.session !== this.#id) return;
    // If the command is no longer in flight, an earlier copy was applied. The rest of the rejected
    // batch must still be resent.
    const pending = this.#inFlight.at(entry.number - this.#oldest());
    if (pending !== undefined && pending.lastSent !== entry) return;
    if (this.#resendFrom === null) this.#wait();
    this.#resendFrom = Math.min(this.#resendFrom ?? entry.number, entry.number);
  }

  #wait(): void {
    this.#failures += 1;
    const limitMs = cappedBackoffMs(
      MIN_BACKOFF_MS,
      this.#failures,
      MAX_BACKOFF_ROUND,
      MAX_BACKOFF_MS,
    );
    // Jitter keeps replicas from retrying in lockstep.
    this.#effects.push({
      kind: 'wait',
      delayMs: randomInteger(this.#random, MIN_BACKOFF_MS, limitMs),
    });
  }

  /**
   * Handles a permanent rejection by the leader. A previous leader may already have appended the
   * command, so the caller is not notified yet. A no-op is sent with the same sequence number, and
   * whichever entry is applied first decides the outcome.
   */
  #onRejected({ number, others = [], error }: Extract<SessionInput, { kind: 'refused' }>): void {
    const pending = this.#inFlight.at(number - this.#oldest());
    if (pending === undefined) return this.#backOff();
    pending.refusal = error;
    for (const other of others) {
      const later = this.#inFlight.at(other - this.#oldest());
      if (later !== undefined) later.refusal = error;
    }
    this.#resend();
  }

  #onAccepted(entry: SessionCommand | NoopEntry, outcome: CommandOutcome): void {
    if (entry.session !== this.#id) return;
    const pending = this.#inFlight.at(0);
    const isOurs = pending !== undefined && entry.number === this.#oldest();
    if (!isOurs || !matchesCommand(entry, pending.command)) {
      // The entry has our session ID, but we did not send it. The running process must have been
      // cloned (with its virtual machine), and both copies use the same sequence numbers.
      this.#abandonSession();
      return;
    }
    this.#failures = 0;
    this.#dropOldest();
    const { refusal: error } = pending;
    this.#settle(pending, entry.kind === 'command' ? outcome : { kind: 'not-applied', error });
    this.#send([]);
  }

  #onSessionChanged(session: Session | undefined, opened: string | null): void {
    this.#current = session?.id ?? '';
    if (this.#current !== this.#id) {
      if (this.#state === 'open') this.#abandonSession();
      else if (opened === this.#id) {
        // An earlier process of this server opened a session just before our entry was applied, so
        // our entry named the wrong session to replace. Open again, naming that one.
        this.#state = 'closed';
        this.#send([]);
      }
      return;
    }
    const next = session?.next ?? 1;
    if (this.#state !== 'open') {
      this.#state = 'open';
      this.#next = next;
      this.#failures = 0;
      this.#send([]);
      return;
    }
    if (next > this.#next) {
      // The snapshot includes commands that we never sent, so a clone of this process sent them.
      this.#abandonSession();
      return;
    }
    // The other replicas applied these commands, and then this one received a snapshot in place of
    // their entries. The snapshot has their effects, but not their responses.
    this.#settleAsUnknown(next);
    this.#send([]);
  }

  /**
   * Starts a new session. In-flight commands settle as unknown: they may have been applied in the
   * old session, so resending them with new sequence numbers could apply them twice.
   */
  #abandonSession(): void {
    this.#settleAsUnknown(this.#next);
    this.#id = randomName(this.#random);
    this.#resendFrom = null;
    this.#state = 'closed';
    this.#attempt += 1;
    this.#send([]);
  }

  /** Settles the in-flight commands with sequence numbers below `end`. */
  #settleAsUnknown(end: number): void {
    while (this.#oldest() < end) {
      const pending = this.#inFlight.at(0);
      this.#dropOldest();
      if (pending !== undefined) this.#settle(pending, UNKNOWN);
    }
  }

  /** Returns the sequence number of the oldest in-flight command. */
  #oldest(): number {
    return this.#next - this.#inFlight.length;
  }

  #dropOldest(): void {
    const pending = this.#inFlight.shift();
    if (pending !== undefined) this.#window.finish(pending);
  }

  #settle(pending: PendingCommand, outcome: CommandOutcome): void {
    if (pending.isSettled) return;
    pending.isSettled = true;
    this.#pending.delete(pending.command);
    this.#effects.push({ kind: 'settle', command: pending.command, outcome });
  }
}

/** Returns true if the entry carries this command, or is a no-op that replaces it. */
function matchesCommand(entry: SessionCommand | NoopEntry, { machine, data }: Command): boolean {
  return entry.kind === 'nothing' || (entry.machine === machine && bytesEqual(entry.data, data));
}
