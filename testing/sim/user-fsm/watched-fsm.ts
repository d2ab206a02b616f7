import { requireSync } from '../../../internal/callbacks.ts';
import { type Random, randomInteger } from '../../../internal/random.ts';
import { isPromiseLike } from '../../../internal/type-guards.ts';
import type { Configuration, ServerID } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import {
  type BatchingFSM,
  type CheckingFSM,
  type ConfigurationStore,
  checkSnapshot,
  type FSM,
  type FSMSnapshot,
  isBatchingFSM,
  isCheckingFSM,
  isConfigurationStore,
} from '../../../raft/ports/fsm.ts';
import { copyLog, type Log, type MaybePromise } from '../../../raft/ports/log.ts';
import type { RestoreReader } from '../../../raft/ports/snapshot.ts';
import { StateReader } from '../../../raft/state-reader.ts';
import { TypedFSM } from '../../../raft/typed/typed-fsm.ts';
import { persistToBytes } from '../../fake/fake-snapshot.ts';
import { allBytes } from '../../kit/all-bytes.ts';
import { enterPlatform, type SimPlatform } from '../world/platform.ts';
import { firstDifference } from './first-difference.ts';
import { SharedObjects } from './shared-objects.ts';
import {
  describeEntries,
  isSameState,
  type MachineState,
  type StateComparison,
} from './state-comparison.ts';

/** The maximum delay before a snapshot is persisted, which lets entries be applied meanwhile. */
const MAX_WRITE_DELAY_MS = 30;
/** The maximum number of randomly sized chunks passed to `restore`. */
const RESTORE_CHUNKS = 4;

const THROW_ADVICE =
  'Return errors as values: an exception in apply() stops this server and then all the others.';

/** Formats an error with its top stack frame. */
function describeError(thrown: unknown): string {
  const { name, message, stack = '' } = asError(thrown);
  const line = stack.split('\n').find((one) => /^\s+at /.test(one));
  return `${name}: ${message}${line === undefined ? '' : ` ${line.trim()}`}`;
}

/** Splits bytes at random offsets, since stores do not preserve chunk boundaries. */
async function* inChunks(bytes: Uint8Array, random: Random): AsyncIterable<Uint8Array> {
  let start = 0;
  for (let left = RESTORE_CHUNKS; start < bytes.length; left -= 1) {
    const end = left === 1 ? bytes.length : randomInteger(random, start + 1, bytes.length);
    yield bytes.slice(start, end);
    start = end;
  }
}

/** A snapshot that a node has taken and not yet written. */
class OpenSnapshot implements FSMSnapshot {
  readonly #platform: SimPlatform;
  readonly #write: () => Promise<Uint8Array>;
  readonly #release: FSMSnapshot['release'];
  #bytes: Promise<Uint8Array> | null = null;

  /**
   * @param write persists and releases the user's snapshot
   * @param release releases the user's snapshot without persisting it
   */
  constructor(
    platform: SimPlatform,
    write: () => Promise<Uint8Array>,
    release: FSMSnapshot['release'],
  ) {
    this.#platform = platform;
    this.#write = write;
    this.#release = release;
  }

  /** Writes the snapshot, once. */
  bytes(): Promise<Uint8Array> {
    this.#bytes ??= this.#write();
    return this.#bytes;
  }

  async persist(sink: Parameters<FSMSnapshot['persist']>[0]): Promise<void> {
    const { clock, random } = this.#platform;
    const delayMs = randomInteger(random, 1, MAX_WRITE_DELAY_MS);
    await new Promise<void>((resume) => clock.setTimer(delayMs, resume));
    await sink.write(await this.bytes());
  }

  async release(): Promise<void> {
    if (this.#bytes !== null) return;
    enterPlatform(this.#platform);
    const released = Promise.resolve(this.#release());
    // The next snapshot waits for `bytes()`, so it cannot overlap an asynchronous release.
    this.#bytes = released.then(() => new Uint8Array());
    await this.#bytes;
  }
}

/**
 * Wraps a user's state machine and checks its state after every `apply` and `applyBatch`. As on a
 * real node, only one snapshot is open at a time. A snapshot stays open while each entry or batch is
 * applied, and is persisted afterward.
 */
export class WatchedFSM implements FSM {
  /** Set when the state machine applies batches. */
  readonly applyBatch?: BatchingFSM['applyBatch'];
  /** Set when the state machine stores configurations. */
  readonly storeConfiguration?: ConfigurationStore['storeConfiguration'];
  /** Set when the state machine checks commands. */
  readonly checkCommand?: CheckingFSM['checkCommand'];
  readonly #fsm: FSM;
  readonly #id: ServerID;
  readonly #comparison: StateComparison;
  readonly #platform: SimPlatform;
  #past: string;
  /** The last captured state; `null` before the first capture. */
  #state: Uint8Array | null = null;
  /** Describes the last operation, for error messages. */
  #last = (): string => 'started';
  #lastIndex = 0;
  #open: OpenSnapshot | null = null;
  /** Describes the pending call, if any. */
  #running: (() => string) | null = null;
  /** The objects that the items of the last captured state share. */
  #shared = new SharedObjects();

  /** @param past a note on any restart that led to the current state */
  constructor(
    fsm: FSM,
    id: ServerID,
    comparison: StateComparison,
    platform: SimPlatform,
    past: string,
  ) {
    this.#fsm = fsm;
    this.#id = id;
    this.#comparison = comparison;
    this.#platform = platform;
    this.#past = past;
    if (isBatchingFSM(fsm)) {
      this.applyBatch = (logs) =>
        this.#applyAndCheck('applyBatch()', logs, () => fsm.applyBatch(logs));
    }
    if (isCheckingFSM(fsm)) {
      this.checkCommand = (data) => {
        enterPlatform(platform);
        requireSync('checkCommand', fsm.checkCommand(data));
      };
    }
    if (isConfigurationStore(fsm)) {
      this.storeConfiguration = (index, configuration) => this.#store(fsm, index, configuration);
    }
  }

  /** A description of the pending call, or `null` if there is none. */
  get running(): string | null {
    return this.#running === null ? null : `${this.#running()} on ${this.#id}`;
  }

  /** The last captured state; `null` before the first capture. */
  get lastState(): Uint8Array | null {
    return this.#state;
  }

  /** True if the items of the last captured state have the same object at these paths. */
  isShared(paths: string): boolean {
    return this.#shared.has(paths);
  }

  apply(log: Log): Promise<unknown> {
    return this.#applyAndCheck('apply()', [log], () => this.#fsm.apply(log));
  }

  async snapshot(): Promise<FSMSnapshot> {
    const state = this.#state;
    const last = this.#last;
    const index = this.#lastIndex;
    const snapshot = await this.#takeSnapshot();
    const write = async (): Promise<Uint8Array> => {
      const bytes = await this.#write(snapshot);
      if (this.#open === open) this.#open = null;
      this.#comparison.snapshotTaken(bytes, index);
      if (state !== null && !isSameState(state, bytes)) {
        this.#comparison.report(
          `a snapshot that ${this.#id} took when it had ${last()} includes later entries`,
          firstDifference(state, bytes, 'when taken', 'in the snapshot'),
          'apply() continues while a snapshot is written: copy the state in snapshot().',
        );
      }
      return bytes;
    };
    const open = new OpenSnapshot(this.#platform, write, () => snapshot.release());
    this.#open = open;
    return open;
  }

  async checkRestore(reader: RestoreReader): Promise<void> {
    if (this.#fsm.checkRestore === undefined) return;
    const stream = new StateReader(inChunks(await allBytes(reader), this.#platform.random), null);
    enterPlatform(this.#platform);
    return this.#fsm.checkRestore(Object.assign(stream, { meta: reader.meta }));
  }

  async restore(reader: RestoreReader): Promise<void> {
    const bytes = await allBytes(reader);
    const state = await this.load(bytes, reader.meta);
    if (isSameState(state, bytes)) return;
    this.#comparison.report(
      `${this.#id} ${this.#last()}, but its state differs from the snapshot`,
      firstDifference(bytes, state, 'in the snapshot', 'after restore()'),
    );
  }

  /** Restores a snapshot, and returns the resulting state. */
  async load(bytes: Uint8Array, meta: RestoreReader['meta']): Promise<Uint8Array> {
    await this.#checkUnchanged();
    const stream = new StateReader(inChunks(bytes, this.#platform.random), bytes.length);
    await this.#call(
      () => 'restore()',
      () => this.#fsm.restore(Object.assign(stream, { meta })),
    );
    const index = this.#comparison.lastIndexOf(bytes);
    const from = index === 0 ? 'a snapshot' : `the snapshot of entry ${index}`;
    this.#last = () => `restored ${from}`;
    this.#lastIndex = index;
    this.#past =
      `got its state from ${from}. All state that apply() reads must be in snapshots, and ` +
      'restore() must preserve its order.';
    return await this.#captureState();
  }

  /** Captures the current state. */
  async currentState(): Promise<MachineState> {
    await this.#checkUnchanged();
    return this.#describe(await this.#captureState());
  }

  async #applyAndCheck<T>(
    method: string,
    logs: readonly Log[],
    act: () => MaybePromise<T>,
  ): Promise<T> {
    await this.#beforeEntry();
    const copies = logs.map(copyLog);
    this.#platform.used.clear();
    const response = await this.#call(
      () => `${method} of ${describeEntries(copies)}`,
      act,
      THROW_ADVICE,
    );
    this.#lastIndex = logs.at(-1)?.index ?? 0;
    this.#last = () => `applied ${describeEntries(copies)}`;
    this.#comparison.recordGlobals(method, this.#platform.used, this.#lastIndex);
    const [bytes, shared] = [this.#state, this.#shared];
    const state = this.#describe(await this.#captureState());
    const paths = shared.findModified(this.#shared);
    if (paths !== null && bytes !== null)
      this.#comparison.recordSharing({ paths, entries: describeEntries(copies), bytes });
    this.#comparison.applied(state, copies);
    const results = method === 'applyBatch()' && Array.isArray(response) ? response : [response];
    for (const [at, log] of copies.entries()) this.#comparison.checkResult(state, log, results[at]);
    return response;
  }

  async #store(fsm: ConfigurationStore, index: number, to: Configuration): Promise<void> {
    await this.#beforeEntry();
    const what = `storeConfiguration() of entry ${index}`;
    await this.#call(
      () => what,
      () => fsm.storeConfiguration(index, to),
    );
    this.#last = () => `stored the configuration of entry ${index}`;
    await this.#captureState();
  }

  /** Opens a snapshot unless the node has one open. The next capture writes and checks it. */
  async #beforeEntry(): Promise<void> {
    await this.#checkUnchanged();
    if (this.#open === null) await this.snapshot();
  }

  /** Checks that the state has not changed since the last capture, as no entry has been applied. */
  async #checkUnchanged(): Promise<void> {
    // An open snapshot stays open until the next entry is applied.
    if (this.#open !== null) return;
    const before = this.#state;
    const bytes = await this.#captureState();
    if (before === null) this.#comparison.checkInitialState(this.#describe(bytes));
    else if (!isSameState(before, bytes)) {
      this.#comparison.report(
        `the state machine of ${this.#id} changed outside apply() after it had ${this.#last()}`,
        firstDifference(before, bytes, 'originally', 'before the next call'),
        'apply() must await all work it starts and must not share state with other instances.',
      );
    }
  }

  async #captureState(): Promise<Uint8Array> {
    if (this.#open !== null) await this.#open.bytes();
    this.#platform.used.clear();
    const shared = new SharedObjects();
    const typed = this.#fsm instanceof TypedFSM ? this.#fsm : null;
    typed?.watchItems((item) => shared.addItem(item));
    const bytes = await this.#write(await this.#takeSnapshot());
    typed?.watchItems(null);
    this.#shared = shared;
    this.#comparison.recordGlobals('snapshot()', this.#platform.used, this.#lastIndex);
    this.#state = bytes;
    return bytes;
  }

  #takeSnapshot(): Promise<FSMSnapshot> {
    return this.#call(
      () => 'snapshot()',
      async () => checkSnapshot(await this.#fsm.snapshot()),
    );
  }

  /** Persists a snapshot to memory, releases it and returns its bytes. */
  #write(snapshot: FSMSnapshot): Promise<Uint8Array> {
    return this.#call(
      () => 'persist() of a snapshot',
      () => persistToBytes(snapshot),
    );
  }

  /** Calls the state machine with simulated globals, and reports any exception as a violation. */
  async #call<T>(what: () => string, act: () => MaybePromise<T>, advice = ''): Promise<T> {
    this.#running = what;
    enterPlatform(this.#platform);
    try {
      const result = act();
      return isPromiseLike(result) ? await result : result;
    } catch (thrown) {
      const lines = [`${what()} threw on ${this.#id}`, describeError(thrown), advice];
      this.#comparison.report(...lines.filter((line) => line !== ''));
      throw thrown;
    } finally {
      this.#running = null;
    }
  }

  #describe(bytes: Uint8Array): MachineState {
    return { id: this.#id, bytes, past: this.#past };
  }
}
