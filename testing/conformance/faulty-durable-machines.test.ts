import { appendFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { msgpackCodec } from '../../internal/codec/msgpack-codec.ts';
import type { Position } from '../../raft/ports/durable-fsm.ts';
import type { DurableMachine } from '../../raft/typed/durable-machine.ts';
import type { SnapshotItems } from '../../raft/typed/snapshot-items.ts';
import type { TypedLog } from '../../raft/typed/typed-values.ts';
import { typedFSM } from '../../typed.ts';
import { durableMachineConformance } from './durable-machine.ts';

type Batch = readonly TypedLog<string>[];
type Items = AsyncIterable<string>;

/** A list of words in a file, whose first line is the position. */
class Words implements DurableMachine<string, number, string> {
  readonly directory: string;
  readers = 0;

  constructor(directory: string) {
    this.directory = directory;
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  read(name = 'words'): string[] {
    const text = existsSync(this.path(name)) ? readFileSync(this.path(name), 'utf8') : '';
    return text.split('\n').slice(0, -1);
  }

  write(position: Position, words: readonly string[]): void {
    writeFileSync(this.path('next'), [position, ...words, ''].join('\n'));
    renameSync(this.path('next'), this.path('words'));
  }

  words(): string[] {
    return this.read().slice(1);
  }

  position(): Position | null {
    return this.read()[0] ?? null;
  }

  applyBatch(batch: Batch, position: Position): number[] {
    const words = this.words();
    const responses = batch.map(({ command }) => words.push(command));
    this.write(position, words);
    return responses;
  }

  async sync(): Promise<void> {}

  snapshot(): SnapshotItems<string> {
    this.readers += 1;
    return Object.assign(this.words(), { release: () => void this.readers-- });
  }

  async stage(items: Items): Promise<void> {
    writeFileSync(this.path('staged'), '');
    await this.append(items);
  }

  async append(items: Items): Promise<void> {
    for await (const item of items) appendFileSync(this.path('staged'), `${item}\n`);
  }

  swap(position: Position): void {
    if (this.readers > 0) throw new Error('the database is in use');
    this.write(position, this.read('staged'));
  }

  close(): void {}
}

/** Keeps its transactions in memory until `sync`, which the contract allows. */
class Buffering extends Words {
  unsynced: string[] | null = null;

  override read(name = 'words'): string[] {
    return (name === 'words' && this.unsynced) || super.read(name);
  }

  override write(position: Position, words: readonly string[]): void {
    this.unsynced = [[position].join(), ...words];
  }

  override async sync(): Promise<void> {
    const [position, ...words] = this.read();
    if (position !== undefined) super.write(position, words);
  }
}

/** Commits each command in a separate transaction. */
class NonAtomicBatch extends Words {
  override applyBatch(batch: Batch, position: Position): number[] {
    return batch.flatMap((one) => super.applyBatch([one], position));
  }
}

/** Deletes the staged words only if this process has staged them. */
class StaleStaging extends Words {
  hasStaged = false;

  override stage(items: Items): Promise<void> {
    const done = this.hasStaged ? super.stage(items) : this.append(items);
    this.hasStaged = true;
    return done;
  }
}

/** Faulty machines, keyed by a prefix of the name of the case that must catch them. */
const faults: Record<string, typeof Words> = {
  'returns null from position()': class extends Words {
    override position = () => super.position()?.split(' ')[0] ?? null;
  },
  'rolls back a batch that fails': NonAtomicBatch,
  'rolls back a batch whose position': class extends Words {
    override write(position: Position, words: readonly string[]): void {
      super.write(this.position() ?? '', words);
      super.write(position, words);
    }
  },
  'retains its data and position': class extends Words {
    override close = () => writeFileSync(this.path('words'), '');
  },
  'applies commands deterministically': class extends Words {
    override applyBatch = (batch: Batch, position: Position) =>
      super.applyBatch(batch, position).map(() => Date.now());
  },
  'allows applyBatch() and stage()': class extends Words {
    override async sync(): Promise<void> {
      renameSync(this.path('words'), this.path('syncing'));
      await nextTurn();
      renameSync(this.path('syncing'), this.path('words'));
    }
  },
  'produces identical snapshots': class extends Words {
    count = 0;
    override snapshot = () => (this.count++ === 0 ? this.words() : this.words().reverse());
  },
  'isolates a snapshot': class extends Words {
    override *snapshot(): Generator<string> {
      yield* this.words();
    }
  },
  'supports several open snapshots': class extends Words {
    shared: string[] = [];
    override snapshot = () => Object.assign(this.shared, this.words());
  },
  'releases an unread or partially read snapshot': class extends Words {
    override snapshot(): Generator<string> {
      return this.releasing(this.words(), super.snapshot());
    }
    *releasing(words: string[], snapshot: SnapshotItems<string>): Generator<string> {
      try {
        yield* words;
      } finally {
        snapshot.release?.();
      }
    }
  },
  'uses the old database': class extends Words {
    override stage = (items: Items) =>
      super.stage(items).then(() => this.write('', this.read('staged')));
  },
  'fails stage() and keeps the old state': class extends Words {
    isStaging = false;
    override async stage(items: Items): Promise<void> {
      if (this.isStaging) throw new Error('the staged database is locked');
      this.isStaging = true;
      await super.stage(items);
      this.isStaging = false;
    }
  },
  'discards previously staged data': class extends Words {
    override stage = (items: Items) => this.append(items);
  },
  'installs the snapshot of an empty database': class extends Words {
    override swap = (position: Position) =>
      this.read('staged').length > 0 ? super.swap(position) : this.write(position, this.words());
  },
  'replaces the data and position': class extends Words {
    override swap = (position: Position) =>
      this.write(position, [...new Set([...this.words(), ...this.read('staged')])]);
  },
  'behaves like the source database': class extends Words {
    override applyBatch(batch: Batch, position: Position): number[] {
      appendFileSync(this.path('counter'), '\n'.repeat(batch.length));
      return super.applyBatch(batch, position).map(() => this.read('counter').length);
    }
  },
  'loses nothing in a crash': class extends Buffering {
    override sync = async () => {};
  },
  'keeps a batch atomic': NonAtomicBatch,
  'keeps the old state and can stage again': StaleStaging,
  'can repeat a swap': class extends Buffering {
    override async sync(): Promise<void> {
      if (!this.position()?.includes('snapshot')) await super.sync();
    }
  },
};

function casesOf(Machine: typeof Words, command = (n: number) => `word ${n}`) {
  const open = (directory: string) => new Machine(directory);
  return durableMachineConformance({ open, close: (machine) => machine.close(), command });
}

describe('durableMachineConformance', () => {
  const cases = casesOf(Words);

  it('has a faulty machine for every case', () => {
    const prefixes = Object.keys(faults);
    expect(cases.map(({ name }, at) => name.slice(0, prefixes[at]?.length))).toEqual(prefixes);
  });

  it.each(cases)('passes a correct machine: $name', ({ run }) => run());

  it('passes a correct FSM that buffers writes until sync()', async () => {
    const ofFSM = durableMachineConformance({
      open: (directory) => typedFSM(new Buffering(directory)),
      close() {},
      data: (n) => msgpackCodec.encode(`word ${n}`),
    });
    for (const { run } of ofFSM) await run();
  });

  it.each(Object.entries(faults))(
    'catches a machine that violates: %s',
    async (prefix, Machine) => {
      const found = casesOf(Machine).find(({ name }) => name.startsWith(prefix));
      await expect(found?.run()).rejects.toThrow(`\nRule: ${found?.name}\nRemedy: `);
    },
  );

  it('rejects a factory whose commands do not change the state', async () => {
    class Unique extends Words {
      override words = () => [...new Set(super.words())];
    }
    const [last] = casesOf(Unique, () => 'the same').slice(-1);
    await expect(last?.run()).rejects.toThrow('expected command 7 of the factory to change');
  });
});
