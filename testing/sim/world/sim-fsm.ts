import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import { isPromiseLike } from '../../../internal/type-guards.ts';
import type { BatchingFSM, CheckingFSM, FSMSnapshot } from '../../../raft/ports/fsm.ts';
import { type Log, LogType, type MaybePromise } from '../../../raft/ports/log.ts';
import type { RestoreReader, SnapshotSink } from '../../../raft/ports/snapshot.ts';
import { type CowMapSnapshot, newCowMap } from '../../../snapshot/cow-map.ts';
import type { KeyValueInput, KeyValueOutput } from '../../check/index.ts';
import { hashBytes, hashText } from './trace.ts';

/** A summary of an FSM's state. Two FSMs agree if all fields are equal. */
export interface FSMState {
  /** Index of the last command that was applied, 0 before the first. */
  readonly index: number;
  /** How many commands were applied since the beginning of the log. */
  readonly count: number;
  /** A hash over every command that was applied, in order. */
  readonly historyHash: number;
  /** An order-independent hash of the keys and values. */
  readonly contentHash: number;
}

/** The events that a state machine reports to its observers. */
export interface FSMWatcher {
  /** An entry was applied; `state` is the state after it. */
  applied(log: Log, state: FSMState): void;
  /** A snapshot was restored; `state` is the state after it. */
  restored(state: FSMState): void;
  /** The reader of a snapshot that contained `state` gave `meta` as its position. */
  positioned?(state: FSMState, meta: RestoreReader['meta']): void;
  /** A call begins while another one, `running`, has not returned. */
  overlapped?(call: string, running: string): void;
}

/** The result of applying a command. */
export interface SimResponse {
  /** The index of the command. */
  readonly index: number;
  /** The output, as defined by `keyValueModel`. */
  readonly output: KeyValueOutput;
}

/** Returns whether a value is a {@link SimFSM} response. */
export function isResponse(value: unknown): value is SimResponse {
  return typeof value === 'object' && value !== null && 'index' in value && 'output' in value;
}

interface Value {
  readonly text: string;
  /** Index of the command that wrote it. */
  readonly index: number;
}

const KEYS_PER_SLICE = 4;
/** The command prefix that makes {@link SimFSM} throw, simulating a bug. */
const POISON = utf8('poison');

/** The text of a command for {@link SimFSM}. */
export function commandOf(input: KeyValueInput): string {
  switch (input.op) {
    case 'cas':
      return `cas ${input.key} ${input.from ?? ''} ${input.to}`;
    case 'set':
    case 'append':
      return `${input.op} ${input.key} ${input.value}`;
    default:
      return `${input.op} ${input.key}`;
  }
}

function hashOfPair(key: string, value: Value): number {
  return hashText(`${key} ${value.text} ${value.index}`);
}

/** A point-in-time snapshot, written in slices while commands continue to apply. */
class StateSnapshot implements FSMSnapshot {
  readonly #header: FSMState;
  readonly #values: CowMapSnapshot<string, Value>;

  constructor(header: FSMState, values: CowMapSnapshot<string, Value>) {
    this.#header = header;
    this.#values = values;
  }

  async persist(sink: SnapshotSink): Promise<void> {
    const { index, count, historyHash } = this.#header;
    await sink.write(utf8(`${index} ${count} ${historyHash}\n`));
    let lines: string[] = [];
    for (const [key, value] of this.#values) {
      lines.push(`${key} ${value.text} ${value.index}\n`);
      if (lines.length < KEYS_PER_SLICE) continue;
      await sink.write(utf8(lines.join('')));
      lines = [];
    }
    if (lines.length > 0) await sink.write(utf8(lines.join('')));
    await sink.close();
  }

  release(): void {
    this.#values.release();
  }
}

/**
 * A small key-value store that hashes its command history. Commands are `set KEY TEXT`, `append KEY
 * TEXT`, `cas KEY FROM TO` (an empty FROM means absent) and `delete KEY`, each followed by a unique
 * tag. `KEY=TEXT` also sets a value. A `CowMap` lets commands continue while a snapshot is written.
 */
export class SimFSM implements CheckingFSM {
  /** True if it mirrors the database of a durable FSM. */
  isDurable = false;
  readonly #watcher: FSMWatcher;
  /** Simulates apply latency; `null` applies synchronously. */
  pauseInApply: (() => Promise<void>) | null;
  /** Simulates restore latency; `null` adds no delay. */
  pauseInRestore: (() => Promise<void>) | null = null;
  /** Simulates a restore that blocks the event loop; `null` does not block. */
  blockInRestore: (() => Promise<void>) | null = null;
  /** True while it restores a snapshot. */
  isRestoring = false;
  /** Whether to reject snapshots from other servers and from users. */
  rejectsForeignSnapshots = false;
  #values = newCowMap<string, Value>();
  #index = 0;
  #count = 0;
  #historyHash = 0;
  #contentHash = 0;
  /** The call that has not returned yet. */
  #running: string | null = null;

  /** @param pause simulates apply latency; `null` applies synchronously */
  constructor(watcher: FSMWatcher, pause: (() => Promise<void>) | null) {
    this.#watcher = watcher;
    this.pauseInApply = pause;
  }

  /** The current state. */
  get state(): FSMState {
    return {
      index: this.#index,
      count: this.#count,
      historyHash: this.#historyHash,
      contentHash: this.#contentHash,
    };
  }

  /** Returns a key's value, or `null` if it is absent. */
  get(key: string): string | null {
    return this.#values.get(key)?.text ?? null;
  }

  /** Rejects the poison commands that would make {@link SimFSM.apply} throw. */
  checkCommand(data: Uint8Array | null): void {
    const isPoison = POISON.every((byte, i) => data?.[i] === byte);
    if (isPoison) throw new Error('poison command');
  }

  apply(log: Log): MaybePromise<SimResponse> {
    return this.#call('apply()', () => this.#apply(log));
  }

  /** Applies the commands of a batch. */
  applyEach(logs: readonly Log[]): Promise<readonly unknown[]> {
    return this.#call('applyBatch()', async () => {
      const results: unknown[] = [];
      for (const log of logs) {
        results.push(log.type === LogType.LogCommand ? await this.#apply(log) : undefined);
      }
      return results;
    });
  }

  snapshot(): FSMSnapshot {
    return this.#call('snapshot()', () => new StateSnapshot(this.state, this.#values.snapshot()));
  }

  checkRestore(): void {
    if (this.rejectsForeignSnapshots) throw new Error('cannot restore a foreign snapshot');
  }

  restore(reader: RestoreReader): Promise<void> {
    return this.#call('restore()', () => this.#restore(reader));
  }

  /** Detects overlapping calls. Returns the original promise, so as not to affect timing. */
  #call<T>(name: string, act: () => T): T {
    if (this.#running !== null) this.#watcher.overlapped?.(name, this.#running);
    const result = act();
    if (isPromiseLike(result)) {
      this.#running = name;
      const end = (): void => {
        this.#running = null;
      };
      result.then(end, end);
    }
    return result;
  }

  #apply(log: Log): MaybePromise<SimResponse> {
    this.checkCommand(log.data);
    if (this.pauseInApply === null) return this.#applyNow(log);
    return this.pauseInApply().then(() => this.#applyNow(log));
  }

  async #restore(reader: RestoreReader): Promise<void> {
    let text = '';
    this.isRestoring = true;
    try {
      for await (const chunk of reader) text += utf8ToString(chunk);
      await this.pauseInRestore?.();
      if (this.blockInRestore !== null) await this.blockInRestore();
    } finally {
      this.isRestoring = false;
    }
    const [header = '', ...lines] = text.split('\n');
    const [index = 0, count = 0, historyHash = 0] = header.split(' ').map(Number);
    this.#values = newCowMap();
    this.#contentHash = 0;
    for (const line of lines) {
      const [key, value, writtenAt] = line.split(' ');
      if (key === undefined || value === undefined) continue;
      this.#set(key, { text: value, index: Number(writtenAt) });
    }
    this.#index = index;
    this.#count = count;
    this.#historyHash = historyHash;
    this.#watcher.restored(this.state);
    // The mirror of a database is loaded from that database, not by the node.
    if (!this.isDurable) this.#watcher.positioned?.(this.state, reader.meta);
  }

  #applyNow(log: Log): SimResponse {
    const output = this.#perform(utf8ToString(log.data), log.index);
    this.#index = log.index;
    this.#count += 1;
    this.#historyHash = hashBytes(log.data, hashText(String(log.index), this.#historyHash));
    this.#watcher.applied(log, this.state);
    return { index: log.index, output };
  }

  #perform(command: string, index: number): KeyValueOutput {
    const [op = '', key = '', first = '', second = ''] = command.split(' ');
    const before = this.get(key);
    switch (op) {
      case 'set':
        this.#set(key, { text: first, index });
        return before;
      case 'append': {
        const text = (before ?? '') + first;
        this.#set(key, { text, index });
        return text;
      }
      case 'cas': {
        const isEqual = before === (first === '' ? null : first);
        if (isEqual) this.#set(key, { text: second, index });
        return isEqual;
      }
      case 'delete':
        this.#set(key, null);
        return before;
      default: {
        const [name = '', text = ''] = op.split('=');
        this.#set(name, { text, index });
        return undefined;
      }
    }
  }

  #set(key: string, value: Value | null): void {
    const old = this.#values.get(key) ?? null;
    if (old !== null) this.#contentHash = (this.#contentHash ^ hashOfPair(key, old)) >>> 0;
    if (value === null) {
      this.#values.delete(key);
      return;
    }
    this.#contentHash = (this.#contentHash ^ hashOfPair(key, value)) >>> 0;
    this.#values.set(key, value);
  }
}

/** A {@link SimFSM} that supports `applyBatch`. */
export class BatchingSimFSM extends SimFSM implements BatchingFSM {
  applyBatch(logs: readonly Log[]): Promise<readonly unknown[]> {
    return this.applyEach(logs);
  }
}
