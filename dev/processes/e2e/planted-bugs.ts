import type { Planting } from '../../planted-bugs/mutant.ts';

/** A bug in what no simulation has: files, locks, pipes and threads of the machine. */
export type TestedBug = Planting & {
  readonly name: string;
  /** What goes wrong, in one sentence. */
  readonly title: string;
  /** The file and the title of the test that must fail. */
  readonly test: string;
  readonly caughtBy: string;
  /** Text of its failure: failing for another reason does not count. */
  readonly failure: string;
};

/** What the runner says of a test that does not end. */
export const HANGS = 'Test timed out';

/** Each is planted in a copy of the sources, where its test then runs. */
export const testedBugs: readonly TestedBug[] = [
  {
    name: 'directory-not-locked',
    title: 'a second process opens the store of a running node',
    file: 'store/directory-lock.ts',
    find: '  if (await lockFile(file).catch(() => true)) return file;\n',
    replace: '  if (file.fd >= 0) return file;\n',
    test: 'store/directory-lock.slow.test.ts',
    caughtBy: 'stays locked when its owner copies it, and is free when the owner is killed',
    failure: "expected 'done' to match /^ERR_STORE_LOCKED",
  },
  {
    name: 'lost-lock-not-noticed',
    title: 'a node writes on after another process has taken its directory',
    file: 'store/directory-lock.ts',
    find: '    return length === NUMBER_BYTES && this.#found.equals(this.#number);\n',
    replace: '    return length === NUMBER_BYTES;\n',
    test: 'store/directory-lock.slow.test.ts',
    caughtBy: 'goes to the one who opened it last; the other one stops: append 2',
    failure: "expected 'done' to match /^ERR_STORE_LOCKED",
  },
  {
    name: 'removed-lock-not-noticed',
    title: 'two processes write to one directory after somebody removed its lock files',
    file: 'store/directory-lock.ts',
    find: '    if (this.#isGone()) return false;\n',
    replace: '',
    test: 'store/directory-lock.slow.test.ts',
    caughtBy: 'goes to the next one who opens it after somebody removed its lock files',
    failure: "expected 'done' to match /^ERR_STORE_LOCKED",
  },
  {
    name: 'damaged-key-is-no-key',
    title: 'a store forgets its vote or deletes its log, because the name of a key is damaged',
    file: 'store/lmdb/lmdb-environment.ts',
    find: '    checkKeys(this, [...this.#values.getKeys()]);\n',
    replace: '',
    test: 'store/changed-bits.long.test.ts',
    caughtBy: 'keeps the files of the log when the key of their list is damaged',
    failure: 'instead of rejecting',
  },
  {
    name: 'snapshot-under-way-removed',
    title: 'opening a snapshot store removes the snapshot that a node is writing',
    file: 'snapshot/file/file-snapshot-store.ts',
    find: '      store.#testPermissions(),\n',
    replace: '      store.#removeLeftovers(),\n',
    test: 'snapshot/file/file-snapshot-store.test.ts',
    caughtBy: 'keeps the snapshot that is being written when somebody else opens it to read',
    failure: 'ENOENT',
  },
  {
    name: 'pages-not-checked',
    title: 'LMDB opens a file that was copied while a node wrote to it',
    file: 'store/data-files.ts',
    find: '    return checkPages(file);\n',
    replace: '    return undefined;\n',
    test: 'store/lmdb/lmdb-check.test.ts',
    caughtBy: 'answers for each file that was copied while it changed, and does not crash',
    failure: 'to deeply equal',
  },
  {
    name: 'unlisted-directory-refused',
    title: 'a directory that may not be listed cannot be synced, and is refused',
    file: 'internal/files/sync-directory.ts',
    find: "  'EACCES',\n",
    replace: '',
    test: 'store/data-files.test.ts',
    caughtBy: 'opens stores beneath a directory that may be passed through but not listed',
    failure: 'EACCES',
  },
  {
    name: 'log-waits-for-its-reader',
    title: 'a log line is written to a pipe that nobody reads, and the process waits',
    file: 'internal/log/log-output.ts',
    find: '  if (fs.fstatSync(fd).isFile()) return fd;\n',
    replace: '  if (fd > 0) return fd;\n',
    test: 'internal/log/log-output.test.ts',
    caughtBy: 'does not stop the process, and its last lines come out at process.exit(3)',
    failure: HANGS,
  },
  {
    name: 'thread-failure-settles-nobody',
    title: 'a snapshot waits for ever for a thread that could not start',
    file: 'snapshot/worker/threads.ts',
    find: '        job.settle(asError(thrown));\n',
    replace: '        asError(thrown);\n',
    test: 'snapshot/worker/threads.test.ts',
    caughtBy: 'fails only the job for which no thread can start',
    failure: HANGS,
  },
  {
    name: 'dead-names-take-all-threads',
    title: 'names that no server answers for hold every thread that looks up names',
    file: 'transport/stream/host-lookup.ts',
    find: '    if (this.#running !== null || next === undefined) return;\n',
    replace: '    if (next === undefined) return;\n',
    test: 'transport/stream/host-lookup.test.ts',
    caughtBy: 'hold one thread at most, and keep no other name from being found',
    failure: 'to be less than or equal to 1',
  },
  {
    name: 'no-lookup-after-a-failed-one',
    title: 'after the first name that does not exist the system is asked for no other one',
    edits: [
      {
        file: 'transport/stream/host-lookup.ts',
        find: '        (found) => this.#found(next, found),\n',
        replace:
          '        (found) => {\n' +
          '          this.#found(next, found);\n' +
          '          ended();\n' +
          '        },\n',
      },
      {
        file: 'transport/stream/host-lookup.ts',
        find: '      )\n      .then(ended);',
        replace: '      );',
      },
    ],
    test: 'transport/stream/host-lookup.test.ts',
    caughtBy: 'that does not exist leaves the thread to the next one',
    failure: "expected [ 'gone' ] to deeply equal",
  },
];
