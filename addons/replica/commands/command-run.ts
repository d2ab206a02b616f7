import type { Log, ServerID } from '../../../index.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { isPromiseLike } from '../../../internal/type-guards.ts';
import {
  checkResponses,
  copyLog,
  copyValue,
  type TimeSlicer,
  TimeSlices,
} from '../../../raft/internal.ts';
import { type BuiltInLog, BuiltInMachine } from './built-in.ts';
import type { SessionInput } from './client-session.ts';
import type { SessionCommand } from './entry.ts';
import type { MachineAdapter } from './machine-set.ts';
import type { Steps } from './steps.ts';

/** Options for a {@link CommandRun}. */
export interface CommandRunOptions {
  readonly server: ServerID;
  /** Only for yielding during a slow batch, snapshot or restore. */
  readonly clock: Pick<Clock, 'monotonicMs' | 'afterIO'>;
  /** Called after each applied command. A returned promise delays the next command. */
  readonly applied: (
    machine: string,
    command: Pick<Log, 'index' | 'data'>,
    version: number,
  ) => Promise<void> | undefined;
  /** Receives events for this server's session. */
  readonly notifyClient: (input: SessionInput) => void;
}

/** A command that its session has accepted. */
export interface AcceptedCommand {
  readonly entry: SessionCommand;
  /** The original log entry. */
  readonly log: Log;
  /** Decoded and parsed. */
  readonly command: unknown;
}

/**
 * Collects the consecutive commands of one state machine within a batch of entries, applies them
 * together, and reports each one to the listeners and to its caller.
 */
export class CommandRun {
  /** The index range being processed, which is reported if an error is thrown. */
  readonly currentRange = { first: 0, last: 0 };
  readonly #options: CommandRunOptions;
  readonly #slices: TimeSlices;
  readonly #slicer: TimeSlicer;
  #target: MachineAdapter | null = null;
  #version = 0;
  #isBuiltIn = false;
  #commands: AcceptedCommand[] = [];

  constructor(options: CommandRunOptions, slicer: TimeSlicer) {
    this.#slicer = slicer;
    this.#options = options;
    this.#slices = new TimeSlices(options.clock);
  }

  /** The name of the state machine with pending commands; `null` if there are none. */
  get machine(): string | null {
    return this.#target?.name ?? null;
  }

  /** Queues a command. All pending commands must have the same machine and version. */
  add(target: MachineAdapter, version: number, command: AcceptedCommand): void {
    this.#target = target;
    this.#version = version;
    this.#commands.push(command);
  }

  setCurrentRange(first: Log, last = first): void {
    this.currentRange.first = first.index;
    this.currentRange.last = last.index;
  }

  /** Applies the pending commands. */
  *flush(): Steps {
    const target = this.#target;
    const version = this.#version;
    const commands = this.#commands;
    const first = commands[0];
    const last = commands.at(-1);
    if (target === null || first === undefined || last === undefined) return;
    this.#target = null;
    this.#commands = [];
    this.#isBuiltIn = target.machine instanceof BuiltInMachine;
    if (target.apply !== null) {
      for (const one of commands) {
        if (this.#slices.isDue) yield* this.#nextSlice();
        this.setCurrentRange(one.log);
        const result = target.apply(one.command, this.#logOf(one), version);
        const reporting = this.#report(one, isPromiseLike(result) ? yield result : result);
        if (reporting !== undefined) yield reporting;
      }
      return;
    }
    if (this.#slices.isDue) yield* this.#nextSlice();
    this.setCurrentRange(first.log, last.log);
    const batch = commands.map((one) => ({ command: one.command, log: this.#logOf(one) }));
    const result = target.applyBatch(batch, last.log, version);
    const responses = isPromiseLike(result) ? yield result : result;
    const logs = commands.map(({ log }) => log);
    checkResponses(logs, responses);
    for (const [at, one] of commands.entries()) {
      const reporting = this.#report(one, responses[at]);
      if (reporting !== undefined) yield reporting;
    }
  }

  *#nextSlice(): Steps {
    this.#slicer.batchStopwatch?.leave();
    yield this.#slices.next();
    this.#slicer.batchStopwatch?.enter();
  }

  /** Builds the entry passed to the machine, whose `data` excludes the session envelope. */
  #logOf({ entry, log }: AcceptedCommand): BuiltInLog {
    const { index, term, type, extensions, appendedAt } = log;
    const isRemote = entry.server !== this.#options.server;
    const shared = { index, term, type, data: entry.data, extensions, appendedAt, isRemote };
    return this.#isBuiltIn ? shared : copyLog(shared);
  }

  /** Notifies the listeners, which may persist the command elsewhere, and then the caller. */
  #report({ entry, log }: AcceptedCommand, result: unknown): Promise<void> | undefined {
    const { server, applied, notifyClient } = this.#options;
    const isOwn = entry.server === server;
    const response = isOwn && !this.#isBuiltIn ? copyValue(result) : result;
    const stored = applied(entry.machine, { index: log.index, data: entry.data }, this.#version);
    if (!isOwn) return stored;
    const input = { kind: 'accepted', entry, outcome: { kind: 'applied', response } } as const;
    if (stored !== undefined) return stored.then(() => notifyClient(input));
    notifyClient(input);
    return undefined;
  }
}
