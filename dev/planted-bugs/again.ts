import type { Mutant } from './mutant.ts';

/**
 * More bugs that were planted without looking at the simulator, and are no danger to data: a value
 * is reused, a limit is reached, or something happens for the second time.
 */
export const brokenAgain: readonly Mutant[] = [
  {
    name: 'reloaded-config-without-effect',
    title: 'a new config is checked, and the old one stays in force',
    file: 'raft/runtime/main-lane/requests.ts',
    find: '    Object.assign(config, reloaded);\n',
    replace: '',
    run: {},
    seeds: 500,
  },
  {
    name: 'short-deadline-behind-a-long-one',
    title: 'a call with a short timeout waits as long as the one before it',
    edits: [
      {
        file: 'raft/runtime/main-lane/request-queue.ts',
        find: '    this.#timer.set(this.#earliestMs - this.#clock.monotonicMs());',
        replace:
          '    if (this.#watchedMs >= this.#earliestMs) return;\n' +
          '    this.#watchedMs = this.#earliestMs;\n' +
          '    this.#timer.set(this.#earliestMs - this.#clock.monotonicMs());',
      },
      {
        file: 'raft/runtime/main-lane/request-queue.ts',
        find: '  #earliestMs = 0;\n' + '\n' + '  constructor',
        replace:
          '  #earliestMs = 0;\n' +
          '  /** The deadline for which the timer is set; 0 for none. */\n' +
          '  #watchedMs = 0;\n' +
          '\n' +
          '  constructor',
      },
      {
        file: 'raft/runtime/main-lane/request-queue.ts',
        find: '      this.#rejectLate();\n',
        replace: '      this.#watchedMs = 0;\n' + '      this.#rejectLate();\n',
      },
    ],
    seeds: 500,
  },
  {
    name: 'large-entry-only-for-the-first-follower',
    title: 'the second follower is sent a large entry without its data',
    edits: [
      {
        file: 'transport/network/wire.ts',
        find: 'const isSmall = parts.length === 1;',
        replace: 'const isSmall = true;',
      },
      {
        file: 'transport/network/wire.ts',
        find: 'return last.parts;',
        replace: 'return last.parts.slice(-1);',
      },
    ],
    seeds: 500,
  },
  {
    name: 'only-the-first-call-has-a-timeout',
    title: 'a timer that was postponed never fires again',
    file: 'internal/time/deadline-timer.ts',
    find:
      '      if (this.#lateMs(this.#deadlineMs) < -TOLERANCE_MS) this.#arm(this.#deadlineMs);\n' +
      '      else ',
    replace: '      if (this.#lateMs(this.#deadlineMs) >= -TOLERANCE_MS) ',
    seeds: 500,
  },
  {
    name: 'no-reaping-after-a-failed-one',
    title: 'after the first failure to remove an old snapshot none is ever removed',
    file: 'snapshot/file/file-snapshot-store.ts',
    find: '    this.#lastReap = reaped.catch(() => {});',
    replace: '    this.#lastReap = reaped;',
    seeds: 500,
  },
  {
    name: 'first-unwritten-entry-leaves-memory',
    title: 'the oldest entry that is not on disk yet leaves the memory when that is full',
    file: 'raft/runtime/log/entries.ts',
    find: 'if (this.#firstIndex > durableIndex) return;',
    replace: 'if (this.#firstIndex > durableIndex + 1) return;',
    seeds: 200,
  },
];
