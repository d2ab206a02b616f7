import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { Configuration } from '../../../raft/configuration.ts';
import type { DurableFSM, Position } from '../../../raft/ports/durable-fsm.ts';
import type { BatchingFSM, ConfigurationStore, FSM, FSMSnapshot } from '../../../raft/ports/fsm.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { type CowMap, newCowMap } from '../../../snapshot/cow-map.ts';
import { persistLines, readLines, type SnapshotHeader } from './snapshot-lines.ts';

const FOLD_START = 2166136261;
const FOLD_PRIME = 16777619;
const NO_BYTES = new Uint8Array();

const strictText = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns a command's fields, or an empty map if it is not a JSON object. */
function fieldsOf(data: Uint8Array): Map<string, unknown> {
  try {
    const value: unknown = JSON.parse(strictText.decode(data));
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
      return new Map(Object.entries(value));
    }
  } catch {
    // `apply` reports the malformed command in its result.
  }
  return new Map();
}

function isSize(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}

/** Blocks the thread like a slow database statement, without competing for the shared cores. */
function block(ms: unknown): object | undefined {
  if (!isSize(ms)) return undefined;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  return { ms };
}

/** A key-value FSM that also keeps checksums of every applied command. */
export class State implements FSM {
  #index = 0;
  #count = 0;
  #hash = Buffer.alloc(32);
  #fold = FOLD_START;
  #bulk = 0;
  #data: CowMap<string, string> = newCowMap();
  /** The index last passed to `storeConfiguration`, or 0. */
  configIndex = 0;

  get(key: string): string | null {
    return this.#data.get(key) ?? null;
  }

  describe(): object {
    const { index, count, hash, fold } = this.#numbers();
    const { configIndex } = this;
    return { index, count, hash, fold, size: this.#data.size, configIndex };
  }

  dump(): object {
    return Object.fromEntries(this.#data);
  }

  /** Commands that start with a zero byte are only counted and checksummed. The rest are JSON. */
  apply(log: Log): unknown {
    const data = log.data ?? NO_BYTES;
    this.#index = log.index;
    this.#count += 1;
    if (data[0] === 0) {
      const mixed = (this.#fold ^ (data.length + (data.at(-1) ?? 0))) >>> 0;
      this.#fold = Math.imul(mixed, FOLD_PRIME) >>> 0;
      return null;
    }
    const numbers = Buffer.alloc(16);
    numbers.writeBigUInt64BE(BigInt(log.index), 0);
    numbers.writeBigUInt64BE(BigInt(log.term), 8);
    this.#hash = createHash('sha256').update(this.#hash).update(numbers).update(data).digest();
    return this.#run(fieldsOf(data)) ?? { error: 'bad command' };
  }

  snapshot(): FSMSnapshot {
    const numbers = this.#numbers();
    const open = this.#data.snapshot();
    return {
      persist: (sink) => persistLines(sink, numbers, open.size, open),
      release: () => open.release(),
    };
  }

  /** Restores atomically: the state is unchanged on failure. */
  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    const { numbers, data } = await readLines(reader);
    this.#index = numbers.index;
    this.#count = numbers.count;
    this.#hash = Buffer.from(numbers.hash, 'hex');
    this.#fold = numbers.fold;
    this.#bulk = numbers.bulk;
    this.#data = data;
  }

  #numbers(): SnapshotHeader {
    return {
      index: this.#index,
      count: this.#count,
      hash: this.#hash.toString('hex'),
      fold: this.#fold,
      bulk: this.#bulk,
    };
  }

  #run(fields: ReadonlyMap<string, unknown>): object | undefined {
    const op = fields.get('op');
    if (op === 'bulk') return this.#setBulk(fields.get('bytes'));
    if (op === 'block') return block(fields.get('ms'));
    const key = fields.get('key');
    if (typeof key !== 'string') return undefined;
    const prev = this.get(key);
    if (op === 'del') {
      this.#data.delete(key);
      return { prev };
    }
    if (op === 'cas') return this.#compareAndSet(key, fields);
    const value = fields.get('value');
    if (op === 'setNumber') {
      if (!isSize(value)) return undefined;
      this.#data.set(key, String(value));
      return { prev };
    }
    if (typeof value !== 'string') return undefined;
    if (op === 'set') {
      this.#data.set(key, value);
      return { prev };
    }
    if (op !== 'append') return undefined;
    const longer = (prev ?? '') + value;
    this.#data.set(key, longer);
    return { value: longer };
  }

  #setBulk(bytes: unknown): object | undefined {
    if (!isSize(bytes)) return undefined;
    this.#bulk = bytes;
    return { bytes };
  }

  #compareAndSet(key: string, fields: ReadonlyMap<string, unknown>): object | undefined {
    const from = fields.get('from') ?? null;
    const to = fields.get('to');
    if (typeof to !== 'string' || (from !== null && typeof from !== 'string')) return undefined;
    const ok = this.get(key) === from;
    if (ok) this.#data.set(key, to);
    return { ok, value: this.get(key) };
  }
}

class BatchingState extends State implements BatchingFSM {
  applyBatch(logs: readonly Log[]): unknown[] {
    return logs.map((log) => (log.type === LogType.LogCommand ? this.apply(log) : undefined));
  }
}

/** Parses a whole snapshot without yielding to the event loop, as `JSON.parse` does. */
class BlockingState extends State {
  override async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    await super.restore(Readable.from([await buffer(Readable.from(reader))]));
  }
}

class ConfigState extends State implements ConfigurationStore {
  storeConfiguration(index: number, _configuration: Configuration): void {
    this.configIndex = index;
  }
}

/** Adapts `state` to `DurableFSM`. Nothing is persisted, so restarts must not depend on it. */
export function asDurable(state: FSM): DurableFSM {
  let stored: Position | null = null;
  let staged: Uint8Array = NO_BYTES;
  return {
    position: () => stored,
    applyBatch(logs, position) {
      stored = position;
      return logs.map((log) => state.apply(log));
    },
    sync() {},
    snapshot: () => state.snapshot(),
    async stage(reader) {
      staged = await buffer(Readable.from(reader));
    },
    async swap(position) {
      await state.restore(Readable.from([staged]));
      stored = position;
    },
  };
}

/** Creates the state machine selected by `--fsm`. */
export function newState(kind: string): State {
  if (['plain', 'durable', 'worker', 'worker-fsm'].includes(kind)) return new State();
  if (kind === 'batching') return new BatchingState();
  if (kind === 'blocking') return new BlockingState();
  if (kind === 'configstore') return new ConfigState();
  const kinds = 'plain, durable, worker, worker-fsm, batching, blocking or configstore';
  throw new Error(`--fsm must be ${kinds}, got "${kind}"`);
}
