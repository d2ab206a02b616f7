/** The entry point of an FSM's worker thread. piscina calls the exported functions by name. */

import { getPriority, setPriority } from 'node:os';
import process, { platform } from 'node:process';
import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { assert } from '../internal/assert.ts';
import { nodeFileSystem } from '../internal/files/node-file-system.ts';
import { systemClock } from '../internal/time/clock.ts';
import { BatchApplyError } from '../raft/apply-failure.ts';
import { asError, codeOf, hasCode } from '../raft/errors.ts';
import { LateCalls } from '../raft/late-calls.ts';
import { type FSM, receivesConfigurations } from '../raft/ports/fsm.ts';
import { SnapshotStoreError } from '../raft/ports/snapshot-store-error.ts';
import { rebuildSnapshot } from '../raft/runtime/fsm/rebuild-snapshot.ts';
import {
  lateWriteReporter,
  MemorySink,
  persistFSM,
  writeOnly,
} from '../raft/runtime/snapshot/persist.ts';
import type { RestorableSnapshot } from '../raft/runtime/snapshot/restore-fsm.ts';
import { FileSnapshotReader } from '../snapshot/file/file-snapshot-reader.ts';
import type { StateFile } from '../snapshot/file/state-file.ts';
import { encodeValue } from './cloned-values.ts';
import { importFactory, importModule } from './fsm-module.ts';
import { FSMServer } from './fsm-server.ts';
import { lateWriteSender } from './late-write-ports.ts';
import type { ThreadTasks } from './protocol.ts';
import { forwardOutput, forwardUncaughtErrors } from './thread-events.ts';
import { BuildOutput, StreamClient } from './thread-io.ts';
import { isSameV8Value } from './v8-values.ts';

const NICE_INCREMENT = 10;
const MAX_NICE = 19;

let createFSM: (() => Promise<FSM>) | undefined;
/** A snapshot of an FSM that has applied nothing; see {@link initialBase}. */
let initialState: Promise<MemorySink> | undefined;
let fsmServer: FSMServer | undefined;

export const host: ThreadTasks['host'] = async (request) => {
  try {
    if (request.kind !== 'start') {
      assert(fsmServer !== undefined, 'the FSM is created before its first request');
      return { results: await fsmServer.handle(request) };
    }
    forwardOutput(request.events);
    forwardUncaughtErrors(request.events, (error) => fsmServer?.crash(error));
    const create = await importFactory(request.url);
    const fsm = await create(request.argument);
    fsmServer = new FSMServer(fsm);
    return { results: [typeof fsm.checkRestore === 'function', receivesConfigurations(fsm)] };
  } catch (thrown) {
    if (!(thrown instanceof BatchApplyError)) return { error: encodeValue(asError(thrown)) };
    return { error: encodeValue(thrown.cause), index: thrown.range.first };
  }
};

export const load: ThreadTasks['load'] = async (module) => {
  try {
    createFSM = await importModule(module);
    // The second call detects a factory that returns a singleton.
    await createFSM();
    await createFSM();
  } catch (thrown) {
    throw cloneableError(thrown);
  }
  lowerPriority();
};

/** Shared by all builds, because they run the same code. */
const lateCalls = new LateCalls(systemClock);

function ignoreError(): void {}

/**
 * Returns the function to call after a late write. Its rejection is usually unhandled, which would stop
 * this thread before the other snapshots could show that they are partial too. Every later build fails
 * anyway, so the thread ignores uncaught errors from then on.
 */
function lateWriteHandler(report: () => void): () => void {
  return () => {
    process.off('uncaughtException', ignoreError).on('uncaughtException', ignoreError);
    report();
  };
}

export const build: ThreadTasks['build'] = async (task) => {
  assert(createFSM !== undefined, 'a build was requested before the FSM module was loaded');
  const main = new StreamClient(task.port);
  const sink = new BuildOutput(task.sinkID, task.outputPath, main, task.ignoresSpace);
  try {
    await storeOperation(() => sink.open());
    if (task.base !== null) initialState = undefined;
    const initial = task.base === null ? await initialBase(createFSM) : null;
    const fsm = await createFSM();
    const stored = task.base && {
      meta: task.base.meta,
      reader: task.base.file === null ? main.read() : await openStateFile(task.base.file),
    };
    const base = stored ?? initial;
    const entries = main.readEntries();
    const { signal, reportProgress: onProgress } = main;
    await rebuildSnapshot(fsm, {
      base,
      entries,
      config: task.config,
      sink,
      signal,
      onProgress,
      onLateWrite: lateWriteHandler(lateWriteSender(task.lateWritePort)),
      lateCalls,
    });
    const file = await storeOperation(() => sink.finish());
    return { file, hasLeftSinkOpen: lateCalls.hasLeftSinkOpen };
  } catch (thrown) {
    // An FSM that rejects the empty initial state may still restore every stored snapshot.
    if (task.base !== null && hasCode(thrown, 'ERR_FSM_RESTORE'))
      return { restoreError: cloneableError(thrown) };
    if (!(thrown instanceof SnapshotStoreError)) throw cloneableError(thrown);
    const cause = asError(thrown.cause);
    return { outputError: { message: cause.message, code: codeOf(cause) } };
  } finally {
    await sink.close();
  }
};

export const compare: ThreadTasks['compare'] = async ([one, other]) =>
  isSameV8Value(Buffer.concat(one.splice(0)), Buffer.concat(other.splice(0)));

async function storeOperation<T>(operation: () => T | Promise<T>): Promise<T> {
  try {
    return await operation();
  } catch (thrown) {
    throw new SnapshotStoreError(thrown);
  }
}

/**
 * Returns the base of a build that replays the log from index 1. An FSM that mistakenly keeps its
 * state in module variables is only reset by restore(), so the first such build saves the initial
 * state, and each later one restores it.
 */
async function initialBase(create: () => Promise<FSM>): Promise<RestorableSnapshot | null> {
  if (initialState !== undefined) {
    const { chunks, sizeBytes } = await initialState;
    const meta = { id: 'initial state', index: 0, term: 0, size: sizeBytes };
    // Pass copies, because restore() may modify or keep what it reads.
    return { meta, reader: Readable.from(chunks.map((chunk) => chunk.slice())) };
  }
  initialState = create().then(async (fsm) => {
    const memory = new MemorySink();
    const onLateWrite = lateWriteHandler(lateWriteReporter(memory, lateCalls));
    await persistFSM(fsm, writeOnly(memory, onLateWrite));
    return memory;
  });
  // Ignore a failure here: only later builds use the initial state, and they report the error.
  await initialState.catch(() => {});
  return null;
}

/**
 * Forces a garbage collection. An idle thread allocates nothing, so V8 could otherwise keep the
 * discarded FSM until the next build. Using the inspector avoids a process-wide flag, and does not
 * open a port.
 */
export const releaseMemory: ThreadTasks['releaseMemory'] = async () => {
  const { Session } = await import('node:inspector/promises');
  const session = new Session();
  session.connect();
  try {
    await session.post('HeapProfiler.collectGarbage');
    // Disconnecting from within the inspector's callback deadlocks.
    await setImmediate();
  } finally {
    session.disconnect();
  }
};

async function openStateFile({ path, crc }: StateFile): Promise<AsyncIterable<Uint8Array>> {
  return new FileSnapshotReader(await nodeFileSystem.open(path), crc);
}

/**
 * Copies only an error's message and stack. The thread crashes if piscina cannot clone an error,
 * for example because its `cause` is not cloneable.
 */
function cloneableError(thrown: unknown): Error {
  const { message, stack } = asError(thrown);
  return Object.assign(new Error(message), { stack });
}

/**
 * Lowers this thread's priority, so that the main thread runs first when CPUs are scarce. Only
 * Linux has per-thread priorities.
 */
function lowerPriority(): void {
  if (platform !== 'linux') return;
  try {
    setPriority(Math.min(MAX_NICE, getPriority() + NICE_INCREMENT));
  } catch {
    // Some sandboxes forbid it; the build then runs at normal priority.
  }
}
