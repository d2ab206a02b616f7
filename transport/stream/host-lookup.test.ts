import { promises as dns, type LookupAddress } from 'node:dns';
import { expect, it, onTestFinished, vi } from 'vitest';
import { codeOf } from '../../raft/errors.ts';
import { newVirtualClock } from '../../testing/kit/virtual-clock.ts';
import { HostLookup } from './host-lookup.ts';

/** How long a system lookup blocks when DNS is unresponsive. */
const TIMEOUT_MS = 10_000;
const AT_ONCE_MS = 10;
/** The time in which a dial falls back to the last known address. */
const FALLBACK_MS = 250;
const REDIAL_MS = 500;
const PREFETCH_MS = 30_000;
const OLD = '10.0.0.1';
const NEW = '10.0.0.2';
const DEAD = ['dead1', 'dead2'];

/** What the name server does when asked for a name. */
type Answer = typeof OLD | typeof NEW | 'no such name' | 'silence' | 'refusal';

/** One process and its name server, on virtual time. Every name resolves to `OLD` at first. */
class World {
  readonly clock = newVirtualClock();
  readonly closing = new AbortController();
  readonly names: HostLookup;
  /** The names that reached the system resolver, or with a `?`, the name server directly. */
  readonly queries: string[] = [];
  /** With a source after `dns` in nsswitch.conf, every failure is reported as ENOTFOUND. */
  hidesOutages = false;
  /** If set, names are short, and exist only in this search domain. */
  zone: string | null = null;
  peakThreads = 0;
  /** For how long both of libuv's lookup threads were taken, so that the application had to wait. */
  applicationWaitMs = 0;
  readonly #answers = new Map<string, Answer>();
  #threads = 0;
  #changedMs = 0;

  constructor() {
    const isGone = async (name: string): Promise<boolean> => {
      const [short = '', domain = null] = name.split('.');
      const answer = domain === this.zone ? this.#answers.get(short) : 'no such name';
      this.queries.push(`${name}?`);
      await this.clock.sleep(answer === 'silence' ? 1000 : 1);
      return answer === 'no such name';
    };
    const domains = () => (this.zone === null ? [] : ['other', this.zone]);
    this.names = new HostLookup((name) => this.#getaddrinfo(name), this.clock, isGone, domains);
  }

  answer(answer: Answer, ...names: string[]): void {
    for (const name of names) this.#answers.set(name, answer);
  }

  /** Returns the address that a dial connects to, or its error code. */
  async dial(name: string, timeoutMs = TIMEOUT_MS + AT_ONCE_MS): Promise<string | undefined> {
    const socket = new AbortController();
    const timer = this.clock.setTimer(timeoutMs, () => socket.abort());
    const found = this.names.find(name, socket.signal, this.closing.signal);
    const outcome = await found.then(([first]) => first?.address, codeOf);
    timer.cancel();
    socket.abort();
    return outcome;
  }

  prefetch(name: string): Promise<void> {
    return this.names.prefetch(`${name}:1`, this.closing.signal);
  }

  /** Resolves the names once, and then changes the name server's answer. */
  async change(answer: Answer, ...names: string[]): Promise<void> {
    for (const name of names) await this.dial(name);
    this.answer(answer, ...names);
    this.queries.length = 0;
  }

  /** Keeps dialing, as a leader or a candidate does with a server that is down. */
  redial(...names: string[]): void {
    for (const name of names) void this.#repeat(REDIAL_MS, () => this.dial(name));
  }

  /** Keeps prefetching, as every server does for the other voters. */
  follow(...names: string[]): void {
    for (const name of names) void this.#repeat(PREFETCH_MS, () => this.prefetch(name));
  }

  /** Acts as the leader of two dead voters whose names time out. */
  async leadDeadVoters(forMs: number): Promise<void> {
    this.follow('a', ...DEAD);
    await this.clock.sleep(AT_ONCE_MS);
    this.answer('silence', ...DEAD);
    this.redial(...DEAD);
    await this.clock.sleep(forMs);
  }

  async #repeat(pauseMs: number, action: () => Promise<unknown>): Promise<void> {
    while (!this.closing.signal.aborted) {
      await action();
      await this.clock.sleep(pauseMs);
    }
  }

  async #getaddrinfo(name: string): Promise<LookupAddress[]> {
    const answer = this.#answers.get(name) ?? OLD;
    this.queries.push(name);
    this.#addThreads(1);
    await this.clock.sleep(answer === 'silence' ? TIMEOUT_MS : 1);
    this.#addThreads(-1);
    if (answer === OLD || answer === NEW) return [{ address: answer, family: 4 }];
    const code = answer === 'no such name' || this.hidesOutages ? 'ENOTFOUND' : 'EAI_AGAIN';
    throw Object.assign(new Error(`getaddrinfo ${code} ${name}`), { code });
  }

  #addThreads(count: number): void {
    const nowMs = this.clock.monotonicMs();
    if (this.#threads > 1) this.applicationWaitMs += nowMs - this.#changedMs;
    this.#changedMs = nowMs;
    this.#threads += count;
    this.peakThreads = Math.max(this.peakThreads, this.#threads);
  }
}

interface Requirement {
  readonly given: (world: World) => unknown;
  /** Redialing the name `a` must then yield this address or error code, within this time. */
  readonly yields?: readonly [outcome: string, withinMs: number];
  /** All the lookups that run. */
  readonly queries?: readonly string[];
  /** How long the application's own lookups may have to wait. Default: not at all. */
  readonly applicationWaitMs?: number;
  readonly poolThreads?: number;
}

const REQUIREMENTS: Record<string, Requirement> = {
  // A known name, while DNS fails.
  'uses the last address while DNS is silent': {
    given: (world) => world.change('silence', 'a'),
    yields: [OLD, FALLBACK_MS],
  },
  'uses the last address while dead names hold up its lookup': {
    given: (world) => world.leadDeadVoters(1000),
    yields: [OLD, FALLBACK_MS],
  },
  'keeps a prefetched address after a refresh fails': {
    async given(world) {
      await world.prefetch('a');
      world.answer('silence', 'a');
      await world.prefetch('a');
    },
    yields: [OLD, FALLBACK_MS],
  },
  'keeps the last address if a timeout is reported as ENOTFOUND': {
    async given(world) {
      world.hidesOutages = true;
      await world.change('silence', 'a');
      await world.prefetch('a');
    },
    yields: [OLD, FALLBACK_MS],
  },
  'keeps the last address if a stopped name server is reported as ENOTFOUND at once': {
    async given(world) {
      world.hidesOutages = true;
      await world.change('refusal', 'a');
      await world.prefetch('a');
    },
    yields: [OLD, AT_ONCE_MS],
  },
  'keeps the last address of a short name while the zone of its search domain fails': {
    async given(world) {
      world.hidesOutages = true;
      world.zone = 'zone';
      await world.change('refusal', 'a');
    },
    yields: [OLD, AT_ONCE_MS],
  },
  'prefetches a name while dead names are being dialed': {
    async given(world) {
      await world.change('silence', ...DEAD);
      world.redial(...DEAD);
      await world.prefetch('a');
      world.answer('silence', 'a');
    },
    yields: [OLD, FALLBACK_MS],
  },
  'prefetches a name again after its lookup timed out': {
    async given(world) {
      world.answer('silence', 'a');
      await world.prefetch('a');
      world.answer(OLD, 'a');
      await world.prefetch('a');
      world.answer('silence', 'a');
    },
    yields: [OLD, FALLBACK_MS],
  },

  // A deleted name. Its address may pass to an empty server, which would follow our leader.
  'stops dialing the address of a deleted name': {
    given: (world) => world.change('no such name', 'a'),
    yields: ['ENOTFOUND', AT_ONCE_MS],
  },
  'stops dialing the address of a short name that no search domain has': {
    async given(world) {
      world.zone = 'zone';
      await world.change('no such name', 'a');
    },
    yields: ['ENOTFOUND', AT_ONCE_MS],
  },
  'does not return to the address of a deleted name in a later outage': {
    async given(world) {
      await world.change('no such name', 'a');
      await world.prefetch('a');
      world.answer('refusal', 'a');
    },
    yields: ['EAI_AGAIN', AT_ONCE_MS],
  },

  // A server that has moved.
  'finds a moved server at once': {
    given: (world) => world.change(NEW, 'a'),
    yields: [NEW, AT_ONCE_MS],
  },
  'finds a moved server after one lookup of each dead name': {
    async given(world) {
      await world.leadDeadVoters(25_000);
      world.answer(NEW, 'a');
    },
    yields: [NEW, 1.5 * TIMEOUT_MS + 2 * REDIAL_MS],
  },
  'finds a moved server whose own name timed out while it was down': {
    async given(world) {
      await world.leadDeadVoters(0);
      world.answer('silence', 'a');
      world.redial('a');
      await world.clock.sleep(45_000);
      world.answer(NEW, 'a');
    },
    yields: [NEW, 0.5 * TIMEOUT_MS + 2 * REDIAL_MS],
  },
  'finds a moved leader ahead of the dead names that are being prefetched': {
    async given(world) {
      await world.change(NEW, 'a', 'b');
      await world.change('silence', ...DEAD);
      world.follow(...DEAD, 'a');
      await world.clock.sleep(1000);
      world.redial('b', 'a', ...DEAD);
    },
    yields: [NEW, AT_ONCE_MS],
    applicationWaitMs: TIMEOUT_MS,
  },
  'finds a moved server although new names keep timing out': {
    async given(world) {
      await world.change(NEW, 'a');
      for (let i = 0; i < 60; i += 1) {
        world.answer('silence', `typo${i}`);
        world.clock.setTimer(i * 1000, () => void world.dial(`typo${i}`));
      }
      await world.clock.sleep(5000);
    },
    yields: [NEW, 2 * TIMEOUT_MS],
    applicationWaitMs: 7 * TIMEOUT_MS,
  },
  'refreshes a name after the dial to its last address has ended': {
    async given(world) {
      await world.change(NEW, 'a');
      world.answer('silence', 'dead1');
      void world.dial('dead1');
      await world.dial('a');
      await world.clock.sleep(TIMEOUT_MS);
      world.answer('silence', 'a');
    },
    yields: [NEW, FALLBACK_MS],
  },

  // A new server.
  'resolves a new name as soon as two voters have died': {
    async given(world) {
      await world.change('silence', ...DEAD);
      world.redial(...DEAD);
    },
    yields: [OLD, AT_ONCE_MS],
  },
  'resolves a new name while dead names that never resolved are being dialed': {
    async given(world) {
      world.answer('silence', ...DEAD);
      world.redial(...DEAD);
      await world.clock.sleep(25_000);
    },
    yields: [OLD, AT_ONCE_MS],
    applicationWaitMs: TIMEOUT_MS,
  },
  'resolves a new name that is published after its first dial': {
    async given(world) {
      world.answer('no such name', 'a');
      await world.leadDeadVoters(25_000);
      await world.dial('a');
      world.answer(NEW, 'a');
    },
    yields: [NEW, AT_ONCE_MS],
  },
  'resolves a new name although a dead name is prefetched between two of its dials': {
    async given(world) {
      await world.change('silence', ...DEAD);
      for (const name of DEAD) void world.dial(name);
      await world.clock.sleep(TIMEOUT_MS + AT_ONCE_MS);
      void world.prefetch('dead1');
    },
    yields: [OLD, AT_ONCE_MS],
  },
  'resolves a new name while dead names are being prefetched': {
    given(world) {
      world.answer('silence', ...DEAD);
      world.follow(...DEAD, 'a');
    },
    yields: [OLD, AT_ONCE_MS],
  },

  // The rest of the process.
  'leaves a thread to the application on a leader of dead voters': {
    given: (world) => world.leadDeadVoters(600_000),
  },
  'leaves a thread to the application on a follower': {
    async given(world) {
      world.answer('silence', ...DEAD);
      world.follow(...DEAD, 'a');
      await world.clock.sleep(600_000);
    },
  },
  'shares one lookup among the dials and prefetches of a name': {
    async given(world) {
      world.answer('silence', 'a');
      await Promise.all([world.dial('a'), world.prefetch('a'), world.dial('a')]);
      await Promise.all([world.prefetch('a'), world.dial('a')]);
    },
    queries: ['a', 'a'],
  },
  'skips a name without an address once its dials have given up': {
    async given(world) {
      world.answer('silence', 'a', ...DEAD);
      await Promise.all([...DEAD, 'a'].map((name) => world.dial(name, 1000)));
      await world.clock.sleep(3 * TIMEOUT_MS);
    },
    queries: DEAD,
    applicationWaitMs: TIMEOUT_MS,
  },
  'skips queued refreshes and prefetches on close, so that the process can exit': {
    async given(world) {
      await world.change('silence', 'a', 'b', ...DEAD);
      void world.prefetch('dead1');
      void world.prefetch('dead2');
      await Promise.all([world.dial('a'), world.dial('b')]);
    },
    queries: ['dead1', 'a'],
    applicationWaitMs: TIMEOUT_MS,
  },
  'does not confirm ENOTFOUND after close, so that the process can exit': {
    async given(world) {
      world.hidesOutages = true;
      await world.change('silence', 'a');
      await world.dial('a');
    },
    queries: ['a'],
  },
  'does not prefetch IP addresses': {
    given: (world) => Promise.all([world.prefetch(OLD), world.prefetch('[::1]')]),
    queries: [],
  },
  'takes one thread of a small pool, and does not prefetch': {
    poolThreads: 2,
    async given(world) {
      world.answer('silence', 'dead1');
      await world.prefetch('b');
      void world.dial('dead1');
    },
    yields: [OLD, TIMEOUT_MS + AT_ONCE_MS],
    queries: ['dead1', 'a'],
  },
};

it.each(Object.entries(REQUIREMENTS))('%s', async (_, requirement) => {
  const { given, yields, queries, applicationWaitMs = 0, poolThreads = 4 } = requirement;
  vi.stubEnv('UV_THREADPOOL_SIZE', String(poolThreads));
  onTestFinished(() => void vi.unstubAllEnvs());
  const world = new World();
  onTestFinished(() => world.closing.abort());
  const { clock } = world;
  await given(world);

  if (yields !== undefined) {
    const [expected, withinMs] = yields;
    const deadlineMs = clock.monotonicMs() + withinMs;
    let outcome = await world.dial('a');
    while (outcome !== expected && clock.monotonicMs() + REDIAL_MS < deadlineMs) {
      await clock.sleep(REDIAL_MS);
      outcome = await world.dial('a');
    }
    expect(outcome).toBe(expected);
    expect(clock.monotonicMs()).toBeLessThanOrEqual(deadlineMs);
  }

  world.closing.abort();
  await clock.sleep(10 * TIMEOUT_MS);
  if (queries !== undefined) expect(world.queries).toEqual(queries);
  expect(world.applicationWaitMs).toBeLessThanOrEqual(applicationWaitMs + FALLBACK_MS);
  // The other threads are for log writes.
  expect(world.peakThreads).toBeLessThanOrEqual(poolThreads / 2);
});

it.each([
  ['ENOTFOUND', false],
  ['ENODATA', false],
  ['ETIMEOUT', true],
  ['ECONNREFUSED', true],
  ['ESERVFAIL', true],
  ['EREFUSED', true],
])('keeps an address if the direct query fails with %s: %s', async (code, isKept) => {
  const failure = (code: string) => Object.assign(new Error(code), { code });
  const query = vi.spyOn(dns.Resolver.prototype, 'resolve4').mockRejectedValue(failure(code));
  onTestFinished(() => query.mockRestore());
  const system = vi.fn<() => Promise<LookupAddress[]>>().mockRejectedValue(failure('ENOTFOUND'));
  system.mockResolvedValueOnce([{ address: OLD, family: 4 }]);
  const names = new HostLookup(system, newVirtualClock());
  const find = () => names.find('a.test', new AbortController().signal);
  await find();
  expect(await find().then(([first]) => first?.address, codeOf)).toBe(isKept ? OLD : 'ENOTFOUND');
});
