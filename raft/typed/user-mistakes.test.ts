import { describe, expect, it } from 'vitest';
import { utf8 } from '../../internal/bytes.ts';
import { msgpackCodec } from '../../internal/codec/msgpack-codec.ts';
import { persistToBytes } from '../../testing/fake/fake-snapshot.ts';
import { TypedFSM } from './typed-fsm.ts';

/** Creates an FSM whose `methods` are not type-checked, as in plain JavaScript. */
function fsmWith(methods: object): TypedFSM<unknown, unknown> {
  const machine = { apply: () => {}, snapshot: () => [1, 2], restore: () => {}, ...methods };
  return new TypedFSM(machine, msgpackCodec);
}

async function restore(methods: object): Promise<void> {
  const fsm = fsmWith(methods);
  const bytes = await persistToBytes(await fsm.snapshot());
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield bytes;
  }
  await fsm.restore(chunks());
}

const readAll = async (items: AsyncIterable<unknown>): Promise<void> => {
  for await (const _ of items);
};
const readOne = async (items: AsyncIterable<unknown>): Promise<void> => {
  for await (const _ of items) return;
};
/** The loop fails if it is still running when the failed restore closes the snapshot. */
const readInBackground = (items: AsyncIterable<unknown>): void => {
  readAll(items).catch(() => {});
};

describe('restore', () => {
  it.each([
    ['treats the items as an array', { restore: (items: []) => void Array.from(items) }],
    ['stops early', { restore: readOne }],
    ['does not await its loop', { restore: readInBackground }],
  ])('fails if it %s', async (_name, methods) => {
    await expect(restore(methods)).rejects.toThrow(/^restore\(\) must read all items/);
  });

  it('reports the same mistake to a loop that is still running, not a malformed snapshot', async () => {
    const loops: Promise<unknown>[] = [];
    const fsm = fsmWith({
      restore(items: AsyncIterable<unknown>) {
        loops.push(readAll(items).catch((error: unknown) => error));
      },
    });
    const bytes = await persistToBytes(await fsm.snapshot());
    async function* chunks(): AsyncGenerator<Uint8Array> {
      for (const byte of bytes) yield Uint8Array.of(byte);
    }
    await expect(fsm.restore(chunks())).rejects.toThrow(/must read all items/);
    expect(await Promise.all(loops)).toMatchObject([{ code: 'ERR_INVALID_FSM_RESULT' }]);
  });

  it('succeeds if it reads the last item without exhausting the iterator', async () => {
    await restore({ snapshot: () => [1], restore: readOne });
  });

  it('fails if parseItem returns nothing', async () => {
    const parseItem = (): void => {};
    await expect(restore({ parseItem, restore: readAll })).rejects.toThrow(
      /^parseItem must return/,
    );
  });
});

it.each(['{"a":1}', utf8('state')])('rejects a snapshot() that returns %o', async (state) => {
  await expect(fsmWith({ snapshot: () => state }).snapshot()).rejects.toThrow(/must return items/);
});

it.each([
  [() => new Error('no such item'), /^no such item/],
  [() => Promise.reject(new Error('later')), /must be synchronous/],
  [() => {}, /got undefined/],
  [() => true, /got true/],
])('rejects the command if parseCommand is %s', (parseCommand, message) => {
  const fsm = fsmWith({ parseCommand });
  expect(() => fsm.checkCommand(fsm.encode({ item: 'apples' }))).toThrow(message);
});
