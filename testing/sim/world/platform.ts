import type { Random } from '../../../internal/random.ts';
import type { Clock } from '../../../internal/time/clock.ts';

/** What the globals of the platform answer while code of one simulated process runs. */
export interface SimPlatform {
  /** Time and timers of that process. */
  readonly clock: Clock;
  /** What `performance.now` shows. */
  performanceNowMs(): number;
  /** What `Math.random` draws from. */
  readonly random: Random;
  /** The globals that were asked for a time or a random number since this was last emptied. */
  readonly used: Set<string>;
}

/** The platform of the process that runs; `null` while none does, and the globals are real. */
let running: SimPlatform | null = null;

/** Answers from the simulation, or as the platform does for code that kept a function of it. */
function ask<T>(name: string, simulated: (platform: SimPlatform) => T, real: () => T): T {
  if (running === null) return real();
  running.used.add(name);
  return simulated(running);
}

/** A timer of a simulated process, with what Node's timers have. */
class SimTimer {
  isCleared = false;
  ref = (): this => this;
  unref = (): this => this;
  hasRef = (): boolean => true;
}

type Callback = (...args: unknown[]) => void;

const RealDate = globalThis.Date;
const real = {
  now: RealDate.now,
  random: Math.random,
  performanceNow: performance.now.bind(performance),
  randomUUID: crypto.randomUUID?.bind(crypto),
  getRandomValues: crypto.getRandomValues,
};

const dateNow = (): number =>
  ask('Date.now()', ({ clock }) => Math.floor(clock.wallTime().getTime()), real.now);

const random = (): number =>
  ask('Math.random()', ({ random: source }) => source.next(), real.random);

const SimDate = new Proxy(RealDate, {
  construct: (target, args, newTarget) =>
    Reflect.construct(target, args.length === 0 ? [dateNow()] : args, newTarget),
  apply: () => new RealDate(dateNow()).toString(),
});

function fillRandomly(array: ArrayBufferView): ArrayBufferView {
  const fill = ({ random: source }: SimPlatform): ArrayBufferView => {
    const bytes = new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
    for (let at = 0; at < bytes.length; at += 1) bytes[at] = Math.floor(source.next() * 256);
    return array;
  };
  const reallyFill = (): ArrayBufferView => Reflect.apply(real.getRandomValues, crypto, [array]);
  return ask('crypto.getRandomValues()', fill, reallyFill);
}

function randomUUID(): string {
  const digit = (source: Random) => (letter: string) =>
    Math.floor(letter === 'y' ? 8 + source.next() * 4 : source.next() * 16).toString(16);
  return ask(
    'crypto.randomUUID()',
    ({ random: source }) => 'xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx'.replace(/[xy]/g, digit(source)),
    real.randomUUID,
  );
}

/** `setTimeout` or `setInterval` on the clock of the process; `repeats` for the latter. */
function setter(name: 'setTimeout' | 'setInterval' | 'setImmediate') {
  const fallback: unknown = Reflect.get(globalThis, name);
  return (run: Callback, ...rest: unknown[]): unknown => {
    const set = (platform: SimPlatform): unknown => {
      const { clock } = platform;
      const timer = new SimTimer();
      const [delayMs, ...args] = name === 'setImmediate' ? [0, ...rest] : rest;
      const arm = (): void => {
        if (name === 'setImmediate') clock.afterIO(onFire);
        else clock.setTimer(Number(delayMs) || 0, onFire);
      };
      const onFire = (): void => {
        if (timer.isCleared) return;
        if (name === 'setInterval') arm();
        enterPlatform(platform);
        run(...args);
      };
      arm();
      return timer;
    };
    if (running !== null) return set(running);
    return typeof fallback === 'function' ? fallback(run, ...rest) : undefined;
  };
}

function clearer(name: 'clearTimeout' | 'clearInterval' | 'clearImmediate') {
  const fallback: unknown = Reflect.get(globalThis, name);
  return (timer: unknown): void => {
    if (timer instanceof SimTimer) timer.isCleared = true;
    else if (typeof fallback === 'function') fallback(timer);
  };
}

/** What is replaced, and where. */
const replacements: readonly (readonly [object, string, unknown])[] = [
  [globalThis, 'Date', SimDate],
  [RealDate, 'now', dateNow],
  [
    performance,
    'now',
    () => ask('performance.now()', (platform) => platform.performanceNowMs(), real.performanceNow),
  ],
  [Math, 'random', random],
  [crypto, 'getRandomValues', fillRandomly],
  [crypto, 'randomUUID', randomUUID],
  [globalThis, 'setTimeout', setter('setTimeout')],
  [globalThis, 'setInterval', setter('setInterval')],
  [globalThis, 'setImmediate', setter('setImmediate')],
  [globalThis, 'clearTimeout', clearer('clearTimeout')],
  [globalThis, 'clearInterval', clearer('clearInterval')],
  [globalThis, 'clearImmediate', clearer('clearImmediate')],
];
let replaced: (PropertyDescriptor | undefined)[] = [];

/** Makes the globals those of a simulated process, until {@link leavePlatform}. */
export function enterPlatform(platform: SimPlatform): void {
  if (running === null) {
    replaced = replacements.map(([owner, key]) => Object.getOwnPropertyDescriptor(owner, key));
    for (const [owner, key, value] of replacements) {
      Object.defineProperty(owner, key, { value, configurable: true, writable: true });
    }
  }
  running = platform;
}

/** Puts the globals back as they were. */
export function leavePlatform(): void {
  if (running === null) return;
  running = null;
  replacements.forEach(([owner, key], at) => {
    const before = replaced[at];
    if (before === undefined) Reflect.deleteProperty(owner, key);
    else Object.defineProperty(owner, key, before);
  });
}

/** Runs `act`, which waits for nothing, with the globals of a simulated process. */
export function onPlatform<T>(platform: SimPlatform, act: () => T): T {
  enterPlatform(platform);
  try {
    return act();
  } finally {
    leavePlatform();
  }
}
