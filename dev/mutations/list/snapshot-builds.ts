import type { Mutant } from '../mutant.ts';

/** Mutants in how a node uses a snapshot builder. */
export const snapshotBuildMutants: readonly Mutant[] = [
  {
    name: 'build-reads-raw-store',
    title: 'a build reads the log store, which can lag behind the applied index',
    file: 'raft/runtime/snapshot/snapshot-build.ts',
    find: 'await readBatch(context, last.index + 1, batchEnd, signal, watch)',
    replace: '[await dependencies.logs.getLog(last.index + 1)]',
    search: 'raft',
    test: 'raft/test/snapshot/snapshot-builds.test.ts',
  },
  {
    name: 'build-base-survives-restore',
    title: 'a build starts from the snapshot that preceded a restore',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: 'new StateEpoch({ id: opened.meta.id, index, term })',
    replace: 'new StateEpoch(this.#epoch.base)',
    search: 'raft',
    test: 'raft/test/snapshot/snapshot-builds.test.ts',
  },
  {
    name: 'build-ignores-base',
    title: 'a build replays the log into an empty FSM instead of the base snapshot',
    file: 'raft/runtime/fsm/rebuild-snapshot.ts',
    find: 'if (base !== null) await restoreBase(',
    replace: 'if (false) await restoreBase(',
    search: 'raft',
    test: 'raft/test/snapshot/snapshot-builds.test.ts',
  },
  {
    name: 'canceled-build-stored',
    title: 'the sink is closed although a restore has canceled the build',
    file: 'raft/runtime/snapshot/snapshot-loop.ts',
    find: 'signal.throwIfAborted();\n      await performStep(',
    replace: 'await performStep(',
    search: 'raft',
    test: 'raft/test/snapshot/snapshot-builds.test.ts',
  },
  {
    name: 'canceled-build-falls-back',
    title: 'a canceled build falls back to the live FSM',
    file: 'raft/runtime/snapshot/snapshot-loop.ts',
    find: 'signal.throwIfAborted();\n      if (!hasCode(',
    replace: 'if (!hasCode(',
    search: 'raft',
    test: 'raft/test/snapshot/snapshot-builds.test.ts',
  },
  {
    name: 'mismatching-builder-kept',
    title: 'a builder whose output differed from the live FSM is used again',
    file: 'raft/runtime/snapshot/snapshot-loop.ts',
    find: 'verifier.mismatch ?? builder.failure',
    replace: 'builder.failure',
    search: 'raft',
    test: 'raft/test/snapshot/build-verification.test.ts',
  },
  {
    name: 'fallback-with-stale-index',
    title: 'a fallback stores the current state under the index of the failed build',
    file: 'raft/runtime/snapshot/snapshot-loop.ts',
    find: 'logger.warn({ error: asError(thrown) }, BUILD_FAILED);',
    replace: `logger.warn({ error: asError(thrown) }, BUILD_FAILED);
      const { snapshot } = await this.#fsm.takeSnapshot();
      return this.#store(captured, signal, (sink) => persistInto(sink, snapshot));`,
    search: 'raft',
    test: 'raft/test/snapshot/snapshot-builds.test.ts',
  },
];
