import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../internal/bytes.ts';
import { asError } from '../../raft/errors.ts';
import type { FSM } from '../../raft/ports/fsm.ts';
import type { Log, MaybePromise } from '../../raft/ports/log.ts';
import { newCowMap } from '../../snapshot/cow-map.ts';
import { typedFSM } from '../../typed.ts';
import { MockFSM } from '../kit/mock-fsm.ts';
import { type FuzzOptions, fuzzStateMachine } from './fuzz.ts';

interface Command {
  readonly key: string;
  readonly value: number;
}
type Entries = Map<string, unknown>;
type Apply = (entries: Entries, command: Command, log: Log) => MaybePromise<unknown>;

/** A map whose commands are applied by `apply`. */
function mapWith(
  apply: Apply,
  shown: (entries: Entries) => Iterable<[string, unknown]> = (entries) => [...entries],
) {
  return () => {
    const entries: Entries = new Map();
    return typedFSM({
      apply: (command: Command, log) => apply(entries, command, log),
      snapshot: () => shown(entries),
      immutableItems: true,
      async restore(items: AsyncIterable<[string, unknown]>) {
        entries.clear();
        for await (const [key, value] of items) entries.set(key, value);
      },
    });
  };
}

const set: Apply = (entries, { key, value }) => entries.set(key, value).size;
const command = (): Command => ({
  key: 'abcd'.charAt(Math.floor(Math.random() * 4)),
  value: Math.floor(Math.random() * 10),
});
const fuzz = (fsm: FuzzOptions<ReturnType<ReturnType<typeof mapWith>>>['fsm'], runs = 40) =>
  fuzzStateMachine({ runs, fsm, command });
const failureOf = (run: Promise<void>): Promise<string> =>
  run.then(
    () => 'nothing found',
    (error: unknown) => asError(error).message,
  );

describe('fuzzStateMachine with a correct FSM', () => {
  it('passes with typed commands', () => fuzz(mapWith(set), 20));

  it('passes when apply() awaits a timer', () =>
    fuzz(
      mapWith(async (...args) => {
        await new Promise((resume) => setTimeout(resume, 3));
        return set(...args);
      }),
      20,
    ));

  it('passes when restore() awaits a timer, and calls no other method meanwhile', () => {
    class SlowRestore extends MockFSM {
      #isRestoring = false;
      override snapshot() {
        expect(this.#isRestoring).toBe(false);
        return super.snapshot();
      }
      override async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
        this.#isRestoring = true;
        await new Promise((resume) => setTimeout(resume, 300));
        await super.restore(reader);
        this.#isRestoring = false;
      }
    }
    const fsm = () => new SlowRestore();
    return fuzzStateMachine({ runs: 5, faults: [], fsm, command: () => utf8(command().key) });
  });

  it('passes when restore() takes the applied index from reader.meta', () => {
    const fsm = (): FSM => {
      let appliedIndex = 0;
      return {
        apply: ({ index }) => {
          appliedIndex = index;
        },
        snapshot: () => {
          const bytes = utf8(String(appliedIndex));
          return { persist: (sink) => sink.write(bytes), release() {} };
        },
        restore: ({ meta }) => {
          appliedIndex = meta?.index ?? 0;
        },
      };
    };
    return fuzzStateMachine({ runs: 2, seed: 1, faults: [], fsm, command: () => utf8('x') });
  });

  it('passes with byte commands', () =>
    fuzzStateMachine({ runs: 20, fsm: () => new MockFSM(), command: () => utf8(command().key) }));

  it('passes with applyBatch() and a copy-on-write map', () => {
    const fsm = () => {
      const entries = newCowMap<string, number>();
      const apply = ({ key, value }: Command) => void entries.set(key, value);
      return typedFSM({
        apply,
        applyBatch: (logs) => logs.map((log) => apply(log.command)),
        snapshot: () => entries.snapshot(),
        async restore(items: AsyncIterable<[string, number]>) {
          entries.clear();
          for await (const [key, value] of items) entries.set(key, value);
        },
      });
    };
    return fuzzStateMachine({ runs: 20, fsm, command });
  });
});

describe('fuzzStateMachine with a faulty FSM', () => {
  const oldest: Apply = (entries, { key, value }) => {
    entries.delete(key);
    entries.set(key, value);
    const [first = ''] = entries.keys();
    if (entries.size > 3) entries.delete(first);
  };
  const outside = () => {
    let count = 0;
    return mapWith((entries, { key }) => {
      count += 1;
      entries.set(key, count);
    })();
  };
  const shared: Entries = new Map();
  const one = mapWith(set)();

  it.each<[string, () => typeof one, string | RegExp]>([
    [
      'detects expiry based on the local clock',
      mapWith((entries, { key }, { appendedAt }) => {
        for (const [old, end] of entries) if (Number(end) < Date.now()) entries.delete(old);
        entries.set(key, appendedAt.getTime() + 60_000);
      }),
      'apply() uses Date.now(), last at entry',
    ],
    [
      'detects randomly generated IDs',
      mapWith((entries, { key }) => entries.set(key, Math.random())),
      /^n\d and n\d are in different states after entry \d+ [\s\S]*Math\.random\(\), last at entry/,
    ],
    [
      'detects reliance on an order that snapshots do not preserve',
      mapWith(oldest, (entries) => [...entries].sort()),
      'All state that apply() reads must be in snapshots',
    ],
    [
      'detects a counter missing from snapshots',
      outside,
      'got its state from the snapshot of entry',
    ],
    [
      'detects a snapshot that includes later entries',
      mapWith(set, (entries) => entries.entries()),
      'includes later entries',
    ],
    [
      'detects asynchronous work that apply() does not await',
      mapWith((...args) => void setTimeout(() => set(...args), 3)),
      'changed outside apply() after it had applied entry',
    ],
    [
      'detects an apply() that throws',
      mapWith((_entries, { value }) => {
        if (value === 7) throw new Error('seven');
      }),
      /apply\(\) of entry \d+ \(\{"key":"\w","value":7\}\) threw on n\d\n {2}Error: seven at /,
    ],
    [
      'detects an apply() that never settles',
      mapWith(() => new Promise(() => {})),
      /apply\(\) of entry \d+ \(.*\) on n\d has not finished/,
    ],
    [
      'detects state shared between servers',
      mapWith(
        (_entries, { key, value }) => shared.set(key, value),
        () => [...shared],
      ),
      'variables outside are shared by all servers',
    ],
    [
      'detects one instance reused for all servers',
      () => one,
      'fsm() returned the same state machine twice',
    ],
  ])('%s', async (_title, fsm, expected) => {
    expect(await failureOf(fuzz(fsm, 100))).toMatch(expected);
  });

  it('detects a restore() that keeps the old state, without any fault', async () => {
    const fsm = () => {
      const entries: Entries = new Map();
      return typedFSM({
        apply: (command: Command, log) => set(entries, command, log),
        snapshot: () => [...entries],
        async restore(items: AsyncIterable<[string, unknown]>) {
          for await (const [key, value] of items) entries.set(key, value);
        },
      });
    };
    const run = fuzzStateMachine({ runs: 1, nodes: 1, faults: [], fsm, command });
    expect(await failureOf(run)).toMatch(/restore\(\) must discard the old state.* 1 command /s);
  });

  it('detects a restore() that depends on chunk boundaries', async () => {
    class OneChunk extends MockFSM {
      override async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
        for await (const chunk of reader) await super.restore(Readable.from([chunk]));
      }
    }
    const run = fuzzStateMachine({ fsm: () => new OneChunk(), command: () => utf8(command().key) });
    expect(await failureOf(run)).toMatch('restore() threw on');
  });
});

describe('fuzzStateMachine with shared objects', () => {
  type Index = Record<string, { key: string; value: number; tags: unknown }>;
  const NO_TAGS: string[] = [];
  /** Keeps each record under two indexes. All records share a constant that is not frozen. */
  const indexed =
    (itemsOf: (a: Index, b: Index) => Index[][], declared = {}, rebuild?: (a: Index) => Index) =>
    () => {
      let [a = {}, b = {}]: Index[] = [];
      return typedFSM({
        ...declared,
        apply({ key, value }: Command) {
          const record = a[key] ?? { key, value: 0, tags: NO_TAGS };
          if (!(key in a)) [a[key], b[key]] = [record, record];
          record.value += value;
          record.tags = NO_TAGS;
        },
        snapshot: () => itemsOf(a, b),
        async restore(items: AsyncIterable<Index[]>) {
          const indexes: Index[] = [];
          for await (const item of items) indexes.push(...item);
          [a = {}, b = {}] = indexes;
          b = rebuild?.(a) ?? b;
        },
      });
    };
  const [KEEP, COPY] = [{ sharedObjects: 'keep' }, { sharedObjects: 'copy' }];
  const oneItem = (a: Index, b: Index) => [[a, b]];
  const twoItems = (a: Index, b: Index) => [[a], [b]];
  const CAUSE =
    /\[0\]\[0\]\.(\w) and \[1\]\[0\]\.\1 are one object in two snapshot items, and entry/;

  it('passes when one item has both indexes', () =>
    fuzzStateMachine({ runs: 10, seed: 1, fsm: indexed(oneItem, KEEP), command }));

  it.each([
    [oneItem, {}, /\[1\]\.(\w): the same object as \[0\]\.\1 of this item/],
    [twoItems, KEEP, /\[0\]\.(\w): the same object as \[0\]\.\1 of item 0/],
  ])('reports a snapshot that is refused, after one command', async (itemsOf, declared, text) => {
    const fsm = indexed(itemsOf, declared);
    const message = await failureOf(fuzzStateMachine({ runs: 1, seed: 1, fsm, command }));
    expect(message).toMatch(text);
    expect(message).toContain('The shortest reproduction has 1 command and 0 faults');
  });

  it('passes when restore() rebuilds the second index', () =>
    fuzzStateMachine({
      runs: 10,
      seed: 1,
      fsm: indexed(twoItems, COPY, (a) => ({ ...a })),
      command,
    }));

  it('detects an object in two items, even if no server restores a snapshot', async () => {
    const fsm = indexed(twoItems, COPY);
    const run = fuzzStateMachine({ runs: 1, seed: 1, nodes: 1, faults: [], fsm, command });
    const message = await failureOf(run);
    expect(message).toContain('restore() turns one object into two');
    expect(message).toMatch(CAUSE);
  });

  it('detects a comparison with a constant by identity, which no declaration allows', async () => {
    const NEVER = new Date(0);
    const fsm = () => {
      let ends = new Map<string, Date>();
      return typedFSM({
        apply({ key }: Command) {
          ends.set(key, ends.get(key) === NEVER ? new Date(1) : NEVER);
        },
        snapshot: () => ends,
        async restore(items: AsyncIterable<[string, Date]>) {
          ends = new Map(await Array.fromAsync(items));
        },
      });
    };
    const run = fuzzStateMachine({ runs: 10, seed: 1, fsm, command });
    expect(await failureOf(run)).toMatch(/different state.*its state from the snapshot/s);
  });

  it('names the object when servers differ after a restore', async () => {
    const run = fuzzStateMachine({ runs: 10, seed: 1, fsm: indexed(twoItems, COPY), command });
    expect(await failureOf(run)).toMatch(CAUSE);
  });
});

describe('a fuzzing failure', () => {
  const fsm = mapWith((entries, { key }) => entries.set(key, performance.now()));
  const parseReplay = (message: string) => {
    const [, seed, faults, commands] =
      /replay: \{ seed: (\d+), faults: \[(.*)\], commands: \[(.*)\] \}/.exec(message) ?? [];
    const numbers = (text = '') => (text === '' ? [] : text.split(', ').map(Number));
    return { seed: Number(seed), faults: numbers(faults), commands: numbers(commands) };
  };

  it('includes a replay option that reproduces the same error', async () => {
    const found = await failureOf(fuzz(fsm));
    expect(found).toContain('The shortest reproduction has 1 command and 0 faults:\n');
    const replay = parseReplay(found);
    expect(replay.commands).toHaveLength(1);
    const again = await failureOf(fuzzStateMachine({ fsm, command, replay }));
    expect(again).toBe(found.replace(/run \d+ of 40/, 'the replay'));
  });

  it('does not recur when replayed against a fixed FSM', () =>
    fuzzStateMachine({
      fsm: mapWith(set),
      command,
      replay: { seed: 1, faults: [], commands: [1] },
    }));

  it('restores the original globals', async () => {
    const before = [Date, Math.random, performance.now, setTimeout];
    await failureOf(fuzz(fsm));
    expect([Date, Math.random, performance.now, setTimeout]).toEqual(before);
  });
});

describe('result comparison', () => {
  /** Numbers commands with a counter that snapshots omit. */
  const numbering = () => {
    let last = 0;
    return mapWith((...args) => {
      set(...args);
      last += 1;
      return { id: last };
    })();
  };

  it('detects state that is missing from snapshots', async () => {
    const found = await failureOf(fuzz(numbering));
    expect(found).toMatch(/^apply\(\) returned different results for entry \d+ .*\n {2}id: \d+ /);
    expect(found).toContain('All state that apply() reads must be in snapshots');
  });

  it('allows different results when compareResults is false', () =>
    fuzzStateMachine({ runs: 10, fsm: numbering, command, compareResults: false }));
});

it('exposes the proposal time to command() through Date.now()', async () => {
  const behindMs: number[] = [];
  const stamped = (): Command => ({ key: 'a', value: Date.now() });
  const fsm = mapWith((_, { value }, log) => void behindMs.push(log.appendedAt.getTime() - value));
  await fuzzStateMachine({ runs: 3, faults: [], fsm, command: stamped });
  expect(behindMs.length).toBeGreaterThan(0);
  // Server clocks are skewed by a few seconds, and all jump forward by up to a day.
  expect(Math.max(...behindMs.map(Math.abs))).toBeLessThan(10_000);
});

describe('fuzzStateMachine option validation', () => {
  const valid = { fsm: (): FSM => new MockFSM(), command: () => utf8('a') };
  it.each<[object, string]>([
    [{ ...valid, runs: 0 }, 'runs must be an integer, 1 or more, got 0'],
    [{ ...valid, run: 5 }, 'unknown option run: expected fsm, seed, nodes, faults, command, runs'],
    [{ ...valid, nodes: 8 }, 'nodes must be an integer from 1 to 7, got 8'],
    [{ ...valid, seed: 1.5 }, 'seed must be an integer, got 1.5'],
    [{ ...valid, faults: ['fire'] }, "faults must be 'all' or an array of 'kill', "],
    [
      { command: valid.command },
      'fsm must be a function that returns a state machine, got undefined',
    ],
    [{ fsm: valid.fsm }, 'command must be a function that returns a command, got undefined'],
    [{ ...valid, replay: { seed: 1 } }, 'replay.faults must be an array of numbers'],
    [{ ...valid, fsm: () => ({}) }, 'fsm must return an object with apply(), snapshot() and'],
    [{ ...valid, faults: ['kill', 'fire'] }, ', got "fire"'],
    [{ ...valid, fsm: MockFSM }, 'got a class: write () => new YourClass()'],
    [{ ...valid, valueOf: 1 }, 'unknown option valueOf'],
    [{ ...valid, command: async () => utf8('a') }, 'command must be synchronous, got a promise'],
    [{ ...valid, replay: { seed: 1, faults: [], commands: [31] } }, 'from 1 to 30, got 31'],
    [{ ...valid, command: () => 'a' }, 'command must return a Uint8Array'],
  ])('rejects %o', async (options, message) => {
    const run = fuzzStateMachine(
      Object.assign({ ...valid }, { fsm: undefined, command: undefined }, options),
    );
    await expect(run).rejects.toMatchObject({ code: 'ERR_INVALID_ARGUMENT' });
    await expect(run).rejects.toThrow(message);
  });
});

it.each([1, 2, 3, 4, 5])(
  'finds a single change in place in one run, with seed %i',
  async (seed) => {
    const fsm = mapWith((entries) => {
      // Only the third command changes an item that a snapshot may hold.
      if (entries.size === 2) Object(entries.get('0')).isChanged = true;
      entries.set(String(entries.size), {});
    });
    // Faults could keep the third command from being applied at all.
    const failure = await failureOf(fuzzStateMachine({ runs: 1, seed, fsm, command, faults: [] }));
    expect(failure).toContain('includes later entries');
  },
);
