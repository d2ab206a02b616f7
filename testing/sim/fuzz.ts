import { copyBytes } from '../../internal/bytes.ts';
import { requireSync } from '../../internal/callbacks.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { type Random, randomInteger, seededRandom } from '../../internal/random.ts';
import { isBytes } from '../../internal/type-guards.ts';
import type { ServerID } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import type { FSM } from '../../raft/ports/fsm.ts';
import { checkFuzzOptions, checkStateMachine } from './check-options.ts';
import { FAULTS_END } from './faults/fault-injector.ts';
import type { FaultKind } from './faults/fault-kinds.ts';
import { minimize } from './minimize.ts';
import { newSimulatedCluster, type SimulatedClusterOptions } from './simulated-cluster.ts';
import { oneOf } from './world/one-of.ts';
import { onPlatform } from './world/platform.ts';
import { drawSwarm } from './world/profile.ts';
import { Scheduler, SimProcess } from './world/scheduler.ts';
import { hashText } from './world/trace.ts';

/** A state machine's command type: a value for a `typedFSM`, otherwise bytes. */
type FSMCommand<F> = F extends {
  /** Serializes a command. */
  encode(command: infer Command): Uint8Array;
}
  ? Command
  : Uint8Array;

/**
 * Identifies a minimized {@link fuzzStateMachine} run. Copy it from the failure message.
 *
 * @experimental
 */
export interface Replay {
  /** The seed of the run. */
  readonly seed: number;
  /** The sequence numbers of the faults to inject, starting at 1. */
  readonly faults: readonly number[];
  /** The sequence numbers of the commands to propose, starting at 1. */
  readonly commands: readonly number[];
}

/**
 * Options for {@link fuzzStateMachine}.
 *
 * @experimental
 */
export interface FuzzOptions<F extends FSM> {
  /** Creates an empty in-memory state machine. Called each time a server starts. */
  readonly fsm: (id: ServerID) => F;
  /**
   * Generates one command: a value for a `typedFSM`, otherwise bytes. `Math.random` and `Date` are
   * deterministic inside this function.
   */
  readonly command: () => FSMCommand<F>;
  /** The number of runs, each with its own cluster and seed. At least 1. Default: 100. */
  readonly runs?: number;
  /** The first run's seed, incremented for each subsequent run. Any integer. Default: 1. */
  readonly seed?: number;
  /** The number of servers, from 1 to 7. Default: 2 to 5, chosen randomly for each run. */
  readonly nodes?: number;
  /**
   * The kinds of fault to inject. Default: a random mix of crashes, pauses, network faults, slow
   * disks and clock jumps for each run.
   */
  readonly faults?: readonly FaultKind[] | 'all';
  /** The number of commands per run. At least 1. Default: 30. */
  readonly commandsPerRun?: number;
  /** Whether `apply` results must match on all servers, compared as JSON. Default: true. */
  readonly compareResults?: boolean;
  /** Replays a single run instead of fuzzing. Copy the value from the failure message. */
  readonly replay?: Replay;
}

interface PlannedCommand {
  readonly number: number;
  readonly atMs: number;
  /** How far all clocks jump forward before the command. */
  readonly skipMs: number;
  readonly bytes: Uint8Array;
}

interface Failure {
  /** The violated invariant; empty if the cluster did not converge. */
  readonly rule: string;
  readonly message: string;
  readonly atMs: number;
  readonly faults: readonly number[];
  readonly trace: readonly string[];
}

const DEFAULTS = { runs: 100, seed: 1, commandsPerRun: 30 };
/** Faults that give replicas different histories. Omits corruption, which never reaches an FSM. */
const FAULTS: readonly FaultKind[] = [
  'kill',
  'power-loss',
  'blackout',
  'pause',
  'clock-jump',
  'isolate',
  'one-way',
  'split',
  'slow-link',
  'loss',
  'reset-in-snapshot',
  'slow-disk',
];
/** Enough trace lines to hold an entire run. */
const ALL_LINES = 1_000_000;
/** The number of trace lines included in a replay's error. */
const MAX_SHOWN_LINES = 200;
const DAY_MS = 86_400_000;
/** Limits shrinking so that the failure is reported before the test times out. */
const MAX_SHRINKING_MS = 4_000;

/** The servers, faults and commands of one run, generated from a seed. */
class Scenario<F extends FSM> {
  readonly #options: SimulatedClusterOptions<F>;
  readonly commands: readonly PlannedCommand[];

  constructor(options: FuzzOptions<F>, seed: number) {
    const random = seededRandom(hashText(`${seed} hunt`));
    const drawn = drawSwarm(random, FAULTS);
    const drawnNodes = oneOf(random, [3, 3, 3, 5, 2, 4]);
    // Favor restarts, which expose the most state machine bugs.
    const kinds: readonly FaultKind[] = [...drawn.kinds, 'kill', 'kill', 'kill', 'kill'];
    const { fsm, faults = kinds, nodes = drawnNodes, compareResults = true } = options;
    this.#options = { seed, fsm, faults, nodes, compareResults, faultIntervalMs: drawn.everyMs };
    this.commands = planCommands(options, seededRandom(hashText(`${seed} commands`)));
  }

  /** Runs the scenario and returns its failure, or `null` if it passes. */
  async run(
    commands: readonly PlannedCommand[],
    onlyFaults: readonly number[] | null,
    traceLines = 0,
  ): Promise<Failure | null> {
    const only = onlyFaults === null ? {} : { onlyFaults };
    const cluster = newSimulatedCluster({ ...this.#options, ...only, traceLines });
    try {
      for (const { atMs, skipMs, bytes } of commands) {
        await cluster.run(atMs - cluster.nowMs);
        if (skipMs > 0) cluster.skipTime(skipMs);
        cluster.propose(bytes);
      }
      await cluster.settle();
      await cluster.checkRestoreReplaces();
      return null;
    } catch (error) {
      const { violation, trace, nowMs: atMs, faultNumbers: faults } = cluster;
      const { invariant: rule = '', message = asError(error).message } = violation ?? {};
      return { rule, message, atMs, faults, trace };
    } finally {
      await cluster.close();
    }
  }
}

/** Generates a run's commands and their proposal times. */
function planCommands<F extends FSM>(
  { fsm, command, commandsPerRun = DEFAULTS.commandsPerRun }: FuzzOptions<F>,
  random: Random,
): readonly PlannedCommand[] {
  const clock = new SimProcess(new Scheduler(), 'client');
  let passedMs = 0;
  const performanceNowMs = (): number => passedMs;
  const platform = { clock, performanceNowMs, random, used: new Set<string>() };
  let atMs = 300;
  let skippedMs = 0;
  return onPlatform(platform, () => {
    const encoder = fsm('n1');
    checkStateMachine(encoder);
    return Array.from({ length: commandsPerRun }, (_, at) => {
      atMs += randomInteger(random, 1, random.next() < 0.1 ? 400 : 40);
      // Log-uniform up to a day, because a time to live may be seconds, minutes or hours.
      const skipMs = random.next() < 0.1 ? Math.round(DAY_MS ** random.next()) : 0;
      skippedMs += skipMs;
      // A command may contain the time at which it is proposed.
      clock.jump(atMs + skippedMs - passedMs);
      passedMs = atMs + skippedMs;
      return { number: at + 1, atMs, skipMs, bytes: encodeCommand(encoder, command()) };
    });
  });
}

function encodeCommand(fsm: FSM, command: unknown): Uint8Array {
  requireSync('command', command);
  if ('encode' in fsm && typeof fsm.encode === 'function')
    return requireSync('fsm.encode', fsm.encode(command));
  if (isBytes(command)) return copyBytes(command);
  const text = 'command must return a Uint8Array, or any value for a typedFSM';
  throw new RaftError('ERR_INVALID_ARGUMENT', text);
}

/** A failure with the smallest set of commands and faults found to reproduce it. */
interface Shrunk {
  readonly failure: Failure;
  readonly commands: readonly PlannedCommand[];
}

/** Drops the commands scheduled after the failure, since they cannot have caused it. */
function trimAfterFailure(failure: Failure, commands: readonly PlannedCommand[]): Shrunk {
  return { failure, commands: commands.filter(({ atMs }) => atMs <= failure.atMs) };
}

/** Removes commands and faults while the same invariant still fails, up to a time limit. */
async function shrinkRun<F extends FSM>(scenario: Scenario<F>, first: Failure): Promise<Shrunk> {
  const endMs = performance.now() + MAX_SHRINKING_MS;
  let { failure, commands } = trimAfterFailure(first, scenario.commands);
  const stillFails = async (
    fewer: readonly PlannedCommand[],
    faults: readonly number[],
  ): Promise<boolean> => {
    if (performance.now() > endMs) return false;
    const tried = await scenario.run(fewer, faults);
    if (tried?.rule !== first.rule) return false;
    ({ failure, commands } = trimAfterFailure(tried, fewer));
    return true;
  };
  await minimize(first.faults, (faults) => stillFails(commands, faults));
  await minimize(commands, (fewer) => stillFails(fewer, failure.faults));
  return { failure, commands };
}

/**
 * Fuzzes a state machine for nondeterminism and incomplete snapshots by running it on simulated
 * clusters with seeded random commands and faults.
 *
 * After every entry (or batch, with `applyBatch`), all servers must be in the same state, and
 * snapshots must capture that state in full. `restore` must replace any state that it finds.
 * `Date`, `performance.now`, `Math.random`, `crypto.randomUUID` and timers are simulated while your
 * code runs. Works with any test runner. No Go equivalent.
 *
 * It keeps a snapshot open across every entry, and ends each run by restoring the initial state.
 *
 * @experimental
 * @throws RaftError `ERR_SIMULATION` on the first failing run. The message describes the failure,
 *   the shortest reproduction found and a `replay` option. When replaying, the error's `cause`
 *   holds the last 200 trace lines. `ERR_INVALID_ARGUMENT` if an option is invalid.
 *
 * @example
 * ```ts
 * import { MockFSM } from 'quorate/testing';
 * import { fuzzStateMachine } from 'quorate/testing/sim';
 *
 * const text = new TextEncoder();
 * await fuzzStateMachine({
 *   runs: 5,
 *   fsm: () => new MockFSM(),
 *   command: () => text.encode(Math.random() < 0.5 ? 'yes' : 'no'),
 * });
 * ```
 */
export async function fuzzStateMachine<F extends FSM>(options: FuzzOptions<F>): Promise<void> {
  checkFuzzOptions(options);
  const { runs = DEFAULTS.runs, seed = DEFAULTS.seed, replay } = options;
  if (replay !== undefined) {
    const scenario = new Scenario(options, replay.seed);
    const commands = scenario.commands.filter(({ number }) => replay.commands.includes(number));
    const { length } = scenario.commands;
    if (replay.commands.some((number) => number < 1 || number > length)) {
      const text = `replay.commands must be from 1 to ${length}, got ${replay.commands.join(', ')}`;
      throw new RaftError('ERR_INVALID_ARGUMENT', `${text}: was commandsPerRun changed?`);
    }
    const failure = await scenario.run(commands, replay.faults, ALL_LINES);
    if (failure === null) return;
    const { message } = describeFailure('the replay', replay.seed, { failure, commands });
    const cause = new Error(failure.trace.slice(-MAX_SHOWN_LINES).join('\n'));
    throw new RaftError('ERR_SIMULATION', message, { cause });
  }
  for (let run = 0; run < runs; run += 1) {
    const scenario = new Scenario(options, seed + run);
    const first = await scenario.run(scenario.commands, null);
    if (first === null) continue;
    const { failure, commands } = await shrinkRun(scenario, first);
    const traced = (await scenario.run(commands, failure.faults, ALL_LINES)) ?? failure;
    throw describeFailure(
      `run ${run + 1} of ${runs}`,
      seed + run,
      trimAfterFailure(traced, commands),
    );
  }
}

function count(number: number, thing: string): string {
  return `${number} ${thing}${number === 1 ? '' : 's'}`;
}

/** Extracts the commands and faults from a trace, omitting server activity. */
function eventsOf(trace: readonly string[]): readonly string[] {
  return trace.flatMap((line) => {
    const [, atMs, what] = /^ *([\d.]+) -- {2}(.*)$/.exec(line) ?? [];
    if (atMs === undefined || what === undefined || what === FAULTS_END) return [];
    return [`  ${Number(atMs).toFixed(0).padStart(5)} ms  ${what}`];
  });
}

function describeFailure(which: string, seed: number, { failure, commands }: Shrunk): RaftError {
  const { message, trace, faults } = failure;
  const numbers = commands.map(({ number }) => number).join(', ');
  const events = eventsOf(trace);
  const size = `${count(commands.length, 'command')} and ${count(faults.length, 'fault')}`;
  const text = [
    message,
    '',
    `Found in ${which}, with seed ${seed}. The shortest reproduction has ${size}:`,
    ...(events.length === 0 ? ['  (fails at startup)'] : events),
    '',
    'To replay this run, pass this option to fuzzStateMachine:',
    `  replay: { seed: ${seed}, faults: [${faults.join(', ')}], commands: [${numbers}] },`,
  ].join('\n');
  return new RaftError('ERR_SIMULATION', text);
}
