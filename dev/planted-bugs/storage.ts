import {
  CRASHES,
  DELAYED_ANSWERS,
  FAILING_RESTORES,
  LONELY_RESTORES,
} from '../sim/raft/scripts/narrow-profiles.ts';
import { restoreAlone } from '../sim/raft/scripts/restore-scripts.ts';
import { delayAnswers, hangTheLeader, loseSnapshotNames } from '../sim/raft/scripts/scripts.ts';
import { failToKeepRestores } from '../sim/raft/scripts/store-scripts.ts';
import type { Mutant } from './mutant.ts';

const DAMAGED_SNAPSHOTS = {
  faults: ['rot-snapshot', 'kill', 'isolate'],
  faultEveryMs: 60,
  profile: {
    nodes: 3,
    memberChanges: false,
    userRestores: false,
    snapshotThreshold: 1,
    snapshotIntervalMs: 50,
    trailingLogs: 0,
    workEveryMs: 10,
  },
} satisfies Mutant['run'];

/** Bugs in what is kept on disks and in snapshots. */
export const brokenStorage: readonly Mutant[] = [
  {
    name: 'half-restored-state-kept',
    title: 'a state machine that could not restore a snapshot goes on with what it has of it',
    file: 'raft/runtime/fsm/replace-state.ts',
    find: 'return { error, index: await restoreOldState(before, error) };',
    replace: 'return { error, index: null };',
    run: {
      faults: ['unreadable-snapshots', 'isolate', 'loss'],
      profile: { snapshotThreshold: 1, snapshotIntervalMs: 50, trailingLogs: 0, workEveryMs: 10 },
    },
    seeds: 60,
  },
  {
    name: 'hung-disk-ignored-503',
    title: 'nobody notices that a write does not end',
    file: 'raft/runtime/log/store-writer.ts',
    find: '      this.#fail(timedOut(watched.what, ageMs)',
    replace: '      if (ageMs < 0) this.#fail(timedOut(watched.what, ageMs)',
    run: {
      faults: [],
      durationMs: 14_000,
      script: hangTheLeader,
      profile: { nodes: 3, memberChanges: false, workEveryMs: 60 },
    },
    seeds: 4,
  },
  {
    name: 'suffix-dropped-at-install',
    title: 'installing a snapshot also deletes the entries after it',
    edits: [
      {
        file: 'raft/core/snapshot/install-snapshot.ts',
        find: 'const keepsSuffix = node.terms.termAt(index) === term;',
        replace: 'const keepsSuffix = node.terms.termAt(index) === term && index < 0;',
      },
      {
        // A leader that keeps what followers lack rarely sends a snapshot to one with a longer log.
        file: 'raft/core/snapshot/compaction.ts',
        find: 'const needed = Math.max(neededByFollowers(node, now), retainableFrom);',
        replace:
          'const needed = neededByFollowers(node, now) + retainableFrom + Number.MAX_SAFE_INTEGER;',
      },
    ],
    run: {
      faults: ['isolate', 'one-way', 'loss', 'reset', 'pause', 'storm'],
      profile: { snapshotThreshold: 1, snapshotIntervalMs: 50, trailingLogs: 0, workEveryMs: 10 },
    },
    seeds: 1000,
  },
  {
    name: 'snapshot-spares-any-longer-log',
    title: 'a follower that installs a snapshot keeps a longer log that contradicts it',
    file: 'raft/core/snapshot/install-snapshot.ts',
    find: 'const keepsSuffix = node.terms.termAt(index) === term;',
    replace: 'const keepsSuffix = node.terms.lastIndex > index;',
    seeds: 200,
  },
  {
    name: 'old-snapshot-installed',
    title: 'a snapshot that holds less than is applied is installed',
    file: 'raft/core/snapshot/install-snapshot.ts',
    find: '  if (request.lastLogIndex <= node.lastApplied && !replacesOurs(node, request)) {',
    replace: '  if (request.lastLogIndex < 0) {',
    run: { faults: [], script: delayAnswers, profile: DELAYED_ANSWERS },
    seeds: 200,
  },
  {
    name: 'late-snapshot-goes-back-248',
    title: 'a snapshot that is finished late replaces a newer one',
    file: 'raft/core/snapshot/compaction.ts',
    find: '  if (index < node.snapshotIndex || term < node.snapshotTerm) return;\n',
    replace: '',
    run: {
      faults: ['isolate', 'loss', 'pause', 'reset', 'slow-disk'],
      profile: {
        snapshotThreshold: 1,
        snapshotIntervalMs: 50,
        trailingLogs: 0,
        workEveryMs: 5,
        diskSpeed: { minSyncMs: 5, maxSyncMs: 30 },
      },
    },
    seeds: 1000,
  },
  {
    name: 'snapshot-name-not-synced',
    title: 'a snapshot is told to be there before its name is durable',
    file: 'snapshot/file/file-snapshot-sink.ts',
    find: '      fileSystem.syncDirectory(parentDirectory),',
    replace:
      '      parentDirectory === "" ? ' +
      'fileSystem.syncDirectory(parentDirectory) : Promise.resolve(),',
    run: { profile: { snapshotThreshold: 1, snapshotIntervalMs: 100, trailingLogs: 0 } },
    seeds: 100,
  },
  {
    name: 'left-snapshot-not-synced',
    title: 'a snapshot that a killed process left is built upon before its name is durable',
    file: 'snapshot/file/file-snapshot-store.ts',
    find: '      await init.fileSystem.syncDirectory(path);',
    replace: '',
    run: {
      faults: ['isolate', 'pause'],
      script: loseSnapshotNames,
      profile: { snapshotThreshold: 1, snapshotIntervalMs: 50, trailingLogs: 0, workEveryMs: 10 },
    },
    seeds: 200,
  },
  {
    name: 'damaged-metadata-passed-over',
    title: 'a node starts from an older snapshot because the metadata of the newest is damaged',
    file: 'raft/runtime/startup.ts',
    find: 'const newest = await newestSnapshot(snaps);',
    replace: 'const newest = (await snaps.list())[0] ?? null;',
    run: DAMAGED_SNAPSHOTS,
    seeds: 400,
  },
  {
    name: 'damaged-checksum-is-no-checksum',
    title: 'metadata of a snapshot is not checked when the key of its checksum is damaged, too',
    file: 'snapshot/file/snapshot-meta-codec.ts',
    find: ',".{7}":".{8}"',
    replace: ',"MetaCRC":"[0-9a-f]{8}"',
    run: {
      ...DAMAGED_SNAPSHOTS,
      faults: ['rot-snapshot'],
      // The members are most of the metadata then, and the damaged snapshot is the newest.
      profile: { ...DAMAGED_SNAPSHOTS.profile, nodes: 7, retainedSnapshots: 1 },
    },
    seeds: 200,
  },
  {
    name: 'stop-shows-unwritten-state',
    rule: 7,
    title: 'a node that stops during a write reports the state that it would have had after it',
    file: 'raft/runtime/node-runner.ts',
    find: '{ ...this.#published, role:',
    replace: '{ ...published(this.node), role:',
    run: { faults: ['orphaned-burst', 'full-disk'], faultEveryMs: 100 },
    seeds: 200,
  },
  {
    name: 'entry-checksum-unread',
    title: 'the checksum of an entry is not compared',
    file: 'store/entry-codec.ts',
    find: '  if (stored !== actual) {',
    replace: '  if (stored !== actual && stored < 0) {',
    run: {
      faults: ['rot-entry', 'kill', 'isolate'],
      faultEveryMs: 60,
      profile: {
        nodes: 3,
        memberChanges: false,
        userRestores: false,
        trailingLogs: 50,
        snapshotThreshold: 30,
      },
    },
    seeds: 400,
  },
  {
    name: 'snapshot-index-off-by-one',
    title: 'a snapshot says that it holds one entry less than it does',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: 'const [index, term] = [this.#lastIndex, this.#lastTerm];',
    replace: 'const [index, term] = [Math.max(this.#lastIndex - 1, 1), this.#lastTerm];',
    run: {
      faults: [...CRASHES, 'isolate'],
      profile: { snapshotThreshold: 1, snapshotIntervalMs: 100, userRestores: false },
    },
    seeds: 60,
  },
  {
    name: 'applied-twice-after-install',
    title: 'entries that the FSM got before a snapshot are applied once more behind it',
    edits: [
      {
        file: 'raft/runtime/fsm/fsm-loop.ts',
        find: '    return this.#task(after, async () => {',
        replace: '    return this.#task(0, async () => {',
      },
      {
        file: 'raft/runtime/fsm/fsm-loop.ts',
        find: '      this.#enqueued = index;\n',
        replace:
          '      if (this.#finished < this.#enqueued) await this.#applyBatch();\n' +
          '      this.#enqueued = index;\n',
      },
    ],
    run: {
      faults: ['isolate', 'loss', 'reset', 'pause', 'storm'],
      profile: {
        applyMs: 3,
        snapshotThreshold: 1,
        snapshotIntervalMs: 50,
        trailingLogs: 0,
        workEveryMs: 10,
        userRestores: false,
      },
    },
    seeds: 400,
  },
  {
    name: 'older-state-under-the-newest-index',
    title: 'a node whose newest snapshot is damaged restores the next one, and goes by the newest',
    file: 'raft/runtime/fsm/restore-fsm.ts',
    find: 'return list.slice(at);',
    replace: 'return at < 0 ? [] : list;',
    seeds: 200,
  },
  {
    name: 'log-of-a-replaced-restore-stays',
    title: 'a server that is killed while the leader replaces its restore cannot start again',
    file: 'raft/runtime/startup.ts',
    find: '  if (terms.lastTerm < snapshotTerm) return false;\n',
    replace: '',
    run: {
      faults: [],
      durationMs: 2500,
      script: restoreAlone,
      profile: { noticesDeadLeaders: false, ...LONELY_RESTORES },
    },
    seeds: 100,
  },
  {
    name: 'failed-restore-comes-back',
    title: 'a server goes on although a snapshot that it has given up may still be on its disk',
    file: 'raft/runtime/fsm/replace-state.ts',
    find: ' || mayComeBack(error)',
    replace: '',
    run: { faults: [], script: failToKeepRestores, profile: FAILING_RESTORES },
    seeds: 100,
  },
  {
    name: 'failed-listing-hides-a-kept-restore',
    title: 'a server goes on if it cannot find out whether a failed snapshot is on its disk',
    file: 'raft/runtime/fsm/replace-state.ts',
    find: '} catch {\n    return true;',
    replace: '} catch (thrown) {\n    throw thrown;',
    run: { faults: [], script: failToKeepRestores, profile: FAILING_RESTORES },
    seeds: 200,
  },
];
