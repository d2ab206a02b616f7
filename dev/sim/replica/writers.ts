import { type Random, randomInteger } from '../../../internal/random.ts';
import { codeOf } from '../../../raft/errors.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { Register } from './register.ts';
import type { RunningReplica } from './running-replica.ts';

/** A leader refuses what is larger. */
export const MAX_COMMAND_BYTES = 4096;
/** Of a command that is too large, problems show only the beginning. */
const MAX_NAME_LENGTH = 16;
const IS_TOO_LARGE = 0.05;
/** How often the next command comes at once, before the answer to this one. */
const HAS_NEXT = 0.25;

/** A command, and the answer that its caller got. */
interface Written {
  readonly command: string;
  outcome: 'waiting' | 'applied' | 'not-applied' | 'unknown';
  /** The answer of the state machine. */
  answer: unknown;
  /** A backup was restored since: the command may be gone, or have another place. */
  isOld: boolean;
}

/** Callers on every replica of a `Register`, and a judge of what they were told. */
export class Writers {
  readonly #random: Random;
  /** The commands that each process was given, in order. */
  readonly #written = new Map<SimProcess, Written[]>();
  readonly #problems: string[] = [];
  #count = 0;
  #isRestoring = false;

  constructor(random: Random) {
    this.#random = random;
  }

  /** How many commands were applied, as far as their callers know. */
  get applied(): number {
    return this.#all().filter(({ outcome }) => outcome === 'applied').length;
  }

  restored(): void {
    for (const written of this.#all()) written.isOld = true;
    this.#isRestoring = !this.#isRestoring;
  }

  act(replica: RunningReplica): void {
    if (this.#random.next() < 0.2) return this.#read(replica);
    this.#write(replica);
    if (this.#random.next() >= HAS_NEXT) return;
    replica.process.deliver(this.#random.next(), () => this.#write(replica));
  }

  judge(replicas: readonly RunningReplica[]): readonly string[] {
    const [first, ...others] = replicas.map(commandsOf);
    const commands = first ?? [];
    for (const other of others) {
      if (other.join() !== commands.join()) this.#problems.push('replicas differ');
    }
    const places = new Map<string, number>();
    for (const [place, command] of commands.entries()) {
      if (places.has(command)) this.#problems.push(`${command} was applied twice`);
      places.set(command, place + 1);
    }
    for (const written of this.#written.values()) this.#judgeCaller(written, places);
    return this.#problems;
  }

  /** Applies a command, with a time limit. */
  #write({ id, node, process }: RunningReplica): void {
    this.#count += 1;
    const isTooLarge = this.#random.next() < IS_TOO_LARGE;
    const command = `${id}/${this.#count}`.padEnd(isTooLarge ? MAX_COMMAND_BYTES : 0, '+');
    const written: Written = { command, outcome: 'waiting', answer: null, isOld: false };
    this.#written.set(process, [...(this.#written.get(process) ?? []), written]);
    node.apply('', command, randomInteger(this.#random, 1, 2000)).then(
      (answer) => Object.assign(written, { outcome: 'applied', answer }),
      (error: unknown) => Object.assign(written, { outcome: outcomeOf(error) }),
    );
  }

  /** Must find everything that was acknowledged before. */
  #read(replica: RunningReplica): void {
    const known = this.#all().filter(({ outcome }) => outcome === 'applied');
    replica.node.sync(1000).then(
      () => {
        const found = new Set(commandsOf(replica));
        const missing = known.find(({ command, isOld }) => !isOld && !found.has(command));
        if (missing === undefined || this.#isRestoring) return;
        this.#problems.push(`${replica.id} reads without ${missing.command}`);
      },
      () => {},
    );
  }

  #judgeCaller(written: readonly Written[], places: ReadonlyMap<string, number>): void {
    let last = 0;
    for (const { command, outcome, answer, isOld } of written) {
      const place = places.get(command);
      const name = command.slice(0, MAX_NAME_LENGTH);
      if (outcome === 'applied' && place !== answer && !isOld) {
        this.#problems.push(`${name} was applied as ${answer}, but is ${place}`);
      }
      if (outcome === 'not-applied' && place !== undefined) {
        this.#problems.push(`${name} was applied, and its caller told that it was not`);
      }
      if (place === undefined) continue;
      if (place < last) this.#problems.push(`${name} has overtaken another command`);
      last = place;
    }
  }

  #all(): Written[] {
    return [...this.#written.values()].flat();
  }
}

function commandsOf({ machines }: RunningReplica): readonly string[] {
  const { '': machine } = machines;
  if (machine instanceof Register) return machine.commands;
  throw new Error('expected a register');
}

function outcomeOf(error: unknown): Written['outcome'] {
  return codeOf(error) === 'ERR_NOT_APPLIED' ? 'not-applied' : 'unknown';
}
