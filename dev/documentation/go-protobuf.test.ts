/**
 * Runs the encoding page's protobuf FSM against bytes recorded from google.golang.org/protobuf
 * v1.36.11. The page's commands generated `item_pb.ts` from the page's schema.
 */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { create, fromJson, type JsonObject, toBinary } from '@bufbuild/protobuf';
import { StructSchema } from '@bufbuild/protobuf/wkt';
import { afterAll, expect, it } from 'vitest';
import { startWithLeader } from '../fixtures/behavior.ts';
import { ItemSchema } from '../fixtures/protobuf/item_pb.ts';
import { userDirectory } from '../processes/cluster/user-directory.ts';
import { ROOT } from '../root.ts';
import { encodingExample } from './go-encoding.ts';

const fromHex = (hex: string) => new Uint8Array(Buffer.from(hex, 'hex'));
const toHex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex');

/** Each `hex` is the result of `proto.Marshal`. */
const LIMITS = {
  fields: {
    key: '\ufeffé😀',
    value: fromHex('1f8bff00c3'),
    flags: 2n ** 64n - 1n,
    modifiedNs: -(2n ** 63n),
  },
  hex: '0a09efbbbfc3a9f09f988012051f8bff00c318ffffffffffffffffff012080808080808080808001',
};
const UNSAFE_INTEGERS = {
  fields: { key: '__proto__', flags: 2n ** 53n + 1n, modifiedNs: 2n ** 63n - 1n },
  hex: '0a095f5f70726f746f5f5f18818080808080801020ffffffffffffffff7f',
};
const EMPTY = { fields: { key: '' }, hex: '' };
/** An item with fields 15 and 16, which the schema lacks. */
const UNKNOWN_FIELDS_HEX = '0a036e657712010178ffffffffffffffffff01820102ff00';
const COMMANDS = [LIMITS.hex, UNSAFE_INTEGERS.hex, UNKNOWN_FIELDS_HEX, EMPTY.hex];
/** The same items, as `protodelim.MarshalTo` wrote them. */
const SNAPSHOT_HEX = `28${LIMITS.hex}1e${UNSAFE_INTEGERS.hex}18${UNKNOWN_FIELDS_HEX}00`;

const directory = userDirectory(['@bufbuild/protobuf']);
afterAll(() => rm(directory, { recursive: true, force: true }));

const generated = JSON.stringify(join(ROOT, 'dev/fixtures/protobuf/item_pb.ts'));
const code = encodingExample('ProtobufStore').replace(/["']\.\/gen\/item_pb\.ts["']/, generated);
await writeFile(join(directory, 'store.mjs'), code);
const { ProtobufStore, encodeItem } = await import(join(directory, 'store.mjs'));

function applied(commands: readonly string[]) {
  const fsm = new ProtobufStore();
  for (const hex of commands) fsm.apply({ data: fromHex(hex) });
  return fsm;
}

async function restored(chunks: readonly Uint8Array[]) {
  const fsm = new ProtobufStore();
  await fsm.restore(Readable.from(chunks));
  return fsm;
}

async function persistedHex(fsm: InstanceType<typeof ProtobufStore>): Promise<string> {
  const chunks: Uint8Array[] = [];
  await fsm.snapshot().persist({ write: async (chunk: Uint8Array) => chunks.push(chunk) });
  return toHex(Buffer.concat(chunks));
}

it.each([LIMITS, UNSAFE_INTEGERS, EMPTY])('reads and writes command %# as Go does', (sample) => {
  const item = create(ItemSchema, sample.fields);
  expect([...applied([sample.hex]).items.values()]).toEqual([item]);
  expect(toHex(encodeItem(item))).toBe(sample.hex);
});

it("writes Go's snapshot after Go's commands, including unknown fields", async () => {
  expect(await persistedHex(applied(COMMANDS))).toBe(SNAPSHOT_HEX);
});

it("restores Go's snapshot byte by byte, including unknown fields", async () => {
  const fsm = await restored(Array.from(fromHex(SNAPSHOT_HEX), (byte) => Uint8Array.of(byte)));
  expect(await persistedHex(fsm)).toBe(SNAPSHOT_HEX);
});

it('rejects a snapshot that ends inside an item', async () => {
  await expect(restored([fromHex(SNAPSHOT_HEX).subarray(0, -2)])).rejects.toThrow('incomplete');
});

it('does not retain the buffer around a bytes field', async () => {
  for (const fsm of [applied(COMMANDS), await restored([fromHex(SNAPSHOT_HEX)])]) {
    const { value } = fsm.items.get(LIMITS.fields.key);
    expect(value.buffer.byteLength).toBe(LIMITS.fields.value.length);
  }
});

it('does not write a command that Go would reject or misread', () => {
  expect(toHex(encodeItem(create(ItemSchema, { key: '\ud800' })))).toBe('0a03efbfbd');
  for (const flags of [-1n, 2n ** 64n]) {
    expect(() => encodeItem(create(ItemSchema, { flags }))).toThrow('invalid uint64');
  }
});

it('rejects a command that is nested too deeply, before it enters the log', async () => {
  const withStruct = code.replace(
    /import { ItemSchema } from .*/,
    "import { StructSchema as ItemSchema } from '@bufbuild/protobuf/wkt';",
  );
  await writeFile(join(directory, 'struct-store.mjs'), withStruct);
  const fsm = new (await import(join(directory, 'struct-store.mjs'))).ProtobufStore();
  const { nodes, time, raft } = await startWithLeader(1, { fsm });
  const nested = (levels: number): JsonObject => ({ a: levels === 1 ? 1 : nested(levels - 1) });
  const apply = (levels: number) => {
    const struct = fromJson(StructSchema, nested(levels), { recursionLimit: 1000 });
    return time.error(raft.apply(toBinary(StructSchema, struct)));
  };
  expect(await apply(51)).toMatchObject({ code: 'ERR_INVALID_COMMAND' });
  expect(await apply(49)).toBeNull();
  await nodes.close();
});
