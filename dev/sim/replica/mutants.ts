import { editsOf, type Planting } from '../../planted-bugs/mutant.ts';
import { plantIn } from '../../planted-bugs/plant.ts';
import * as unplanted from './planted.ts';
import type { Trouble } from './trouble.ts';

type Replicas = typeof unplanted;

/** A bug planted on purpose in what replicas promise their clients. */
export type ReplicaMutant = Planting & {
  readonly name: string;
  /** What goes wrong, in one sentence. */
  readonly title: string;
  /** The run in which the bug shows; gives what was wrong. */
  readonly run: (replicas: Replicas, seed: number) => Promise<readonly string[]>;
  /** A part of what is wrong then. */
  readonly caughtBy: RegExp;
  /** The first seed that is tried: it caught the bug when this was written. */
  readonly seed: number;
};

/** Three replicas with clients, to which only this happens. */
function under(...kinds: readonly Trouble[]): ReplicaMutant['run'] {
  return async ({ runReplicas }, seed) => {
    const { problems } = await runReplicas({ seed, size: 3, kinds });
    return problems;
  };
}

/** Machines are lost for good, and fresh ones take their place. */
async function whileReplacing(
  { replaceMachines }: Replicas,
  seed: number,
): Promise<readonly string[]> {
  return (await replaceMachines(seed)).problems;
}

/** Every bug that the simulator of replicas must find. */
export const replicaMutants: readonly ReplicaMutant[] = [
  {
    name: 'founding-without-the-slow-one',
    title: 'a replica that does not answer is taken for an empty one, and a cluster founded',
    file: 'replica/membership/founding.ts',
    find: '      const answer = answers.get(id);\n',
    replace:
      '      const answer = answers.get(id);\n      if (answer instanceof Error) continue;\n',
    run: ({ loseMajority }, seed) => loseMajority(seed),
    caughtBy: /is in a new cluster/,
    seed: 1,
  },
  {
    name: 'sessions-not-in-snapshots',
    title: 'a snapshot forgets which commands were applied',
    file: 'replica/commands/replicated-fsm.ts',
    find: '{ sessions: this.#sessions.entries(), machines: names }',
    replace: '{ sessions: [], machines: names }',
    run: under('kill', 'isolate'),
    caughtBy: /expected/,
    seed: 1,
  },
  {
    name: 'answer-of-another-session',
    title: 'a process goes on with the session of the one before it, and gets its answers',
    edits: [
      {
        file: 'replica/commands/client-session.ts',
        find: "return half().padStart(8, '0') + half().padStart(8, '0');",
        replace: "return half().padStart(0) && 'session';",
      },
      {
        file: 'replica/commands/client-session.ts',
        find: 'if (!isOurs || !isSame(entry, pending.command)) {',
        replace: 'if (!isOurs) {',
      },
    ],
    run: under('kill'),
    caughtBy: /was applied as/,
    seed: 1,
  },
  {
    name: 'retry-under-a-new-number',
    title: 'a command is sent again as a new one when its leader has failed',
    edits: [
      {
        file: 'replica/commands/client-session.ts',
        find: 'if (this.#isBackingOff) this.#sendAgain();',
        replace: `if (!this.#isBackingOff) return;
        this.#isBackingOff = false;
        this.#abandonSession();`,
      },
      {
        file: 'replica/commands/client-session.ts',
        find: `this.#settle(pending, UNKNOWN);
    }
    this.#id = this.#newName();`,
        replace: `this.#unsent.push(pending);
    }
    this.#id = this.#newName();`,
      },
    ],
    run: under('kill', 'isolate', 'reset'),
    caughtBy: /applied twice/,
    seed: 3,
  },
  {
    name: 'gap-in-the-numbers',
    title: 'a command that was overtaken is taken for a repetition',
    edits: [
      {
        // So that the leader refuses a command, and the next one overtakes it.
        file: 'replica/commands/session-runner.ts',
        find: 'if (tooLarge !== null) throw notApplied(tooLarge);',
        replace: '',
      },
      {
        file: 'replica/commands/session-table.ts',
        find: 'session.next !== number) return false;\n    session.next += 1;',
        replace: 'session.next > number) return false;\n    session.next = number + 1;',
      },
      {
        file: 'replica/commands/client-session.ts',
        find: '    const pending = this.#inFlight.at(0);\n    const isOurs',
        replace: `    while (this.#oldest() < Math.min(entry.number, this.#next)) {
      const overtaken = this.#inFlight.at(0);
      this.#dropOldest();
      if (overtaken !== undefined) this.#settle(overtaken, outcome);
    }
    const pending = this.#inFlight.at(0);
    const isOurs`,
      },
    ],
    run: under('reset'),
    caughtBy: /was applied as/,
    seed: 1,
  },
  {
    name: 'time-of-day-ends-locks',
    title: 'locks and values end by the time of day of the leader',
    edits: [
      {
        file: 'replica/time/cluster-clock.ts',
        find: 'Math.min(elapsedMs, this.#maxTickMs)',
        replace: 'Math.max(elapsedMs, 0)',
      },
      {
        file: 'replica/time/ticker.ts',
        find: `    this.#tickedMs = options.clock.monotonicMs();
    options.machine.time.onTick = () => {
      this.#tickedMs = options.clock.monotonicMs();
`,
        replace: `    this.#tickedMs = options.clock.wallTime().getTime();
    options.machine.time.onTick = () => {
      this.#tickedMs = options.clock.wallTime().getTime();
`,
      },
      {
        file: 'replica/time/ticker.ts',
        find: 'Math.min(clock.monotonicMs() - this.#tickedMs, MAX_TICK_MS)',
        replace: 'clock.wallTime().getTime() - this.#tickedMs',
      },
    ],
    run: under('set-clock'),
    caughtBy: /both have it|has not lasted/,
    seed: 1,
  },
  {
    name: 'read-index-of-an-old-leader',
    title: 'a leader answers reads without asking whether it still leads',
    file: 'replica/membership/leader-duties.ts',
    find: 'return this.#raft.readIndex(READ_TIMEOUT_MS);',
    replace: 'return this.#raft.commitIndex();',
    run: under('pause'),
    caughtBy: /reads without|not linearizable/,
    seed: 3,
  },
  {
    name: 'unconfirmed-snapshot-is-read',
    title: 'a read takes a backup that no majority has restored for the newest state',
    file: 'raft/runtime/main-lane/linear-reader.ts',
    find: 'fsm.finishedIndex > this.#context.node.confirmedIndex',
    replace: 'fsm.finishedIndex > this.#context.node.commitIndex',
    run: ({ readAfterRestore }, seed) => readAfterRestore(seed),
    caughtBy: /shows a backup/,
    seed: 1,
  },
  {
    name: 'watch-skips-a-snapshot',
    title: 'a watch goes on after a snapshot as if nothing had happened',
    file: 'replica/map/map-history.ts',
    find: 'this.#forget();\n    this.#first += 1;\n',
    replace: 'this.#forget();\n',
    run: under('isolate'),
    caughtBy: /a watch has told of/,
    seed: 1,
  },
  {
    name: 'dead-by-gossip-alone',
    title: 'a replica is removed when only gossip does not reach it',
    file: 'autopilot/removal.ts',
    find: ' && silentFor > config.lastContactThreshold\n',
    replace: '\n',
    run: whileReplacing,
    caughtBy: /was removed, but runs/,
    seed: 7,
  },
  {
    name: 'dead-replica-stays',
    title: 'autopilot waits for gossip to forget a dead replica, and never replaces it',
    file: 'replica/membership/dead-replicas.ts',
    find: "'alive' : 'left'",
    replace: "'alive' : 'failed'",
    run: whileReplacing,
    caughtBy: /was lost/,
    seed: 1,
  },
];

/** How many seeds are tried. */
const SEEDS = 20;

function isReplicas(module: unknown): module is Replicas {
  return Object.keys(unplanted).every((name) => typeof Object(module)[name] === 'function');
}

/**
 * Tries seed after seed until the clients notice the bug; `null` when they never did. The code as
 * it is must be right on that seed.
 */
export async function huntReplicas(mutant: ReplicaMutant): Promise<number | null> {
  const { run, caughtBy, seed: first } = mutant;
  const planted = await plantIn('dev/sim/replica/planted.ts', editsOf(mutant), isReplicas);
  for (let seed = first; seed < first + SEEDS; seed += 1) {
    const problems = await run(planted, seed);
    if (!problems.some((problem) => caughtBy.test(problem))) continue;
    const [problem] = await run(unplanted, seed);
    if (problem !== undefined) throw new Error(`seed ${seed} without the bug: ${problem}`);
    return seed;
  }
  return null;
}
