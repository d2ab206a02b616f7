/** Runs the example codecs and the encoding page's code against the samples in dev/interop/go/codec. */
import { execFileSync } from 'node:child_process';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { runInNewContext } from 'node:vm';
import { transformSync } from 'esbuild';
import { afterAll, describe, expect, it } from 'vitest';
import { encodingExample } from '../documentation/go-encoding.ts';
import { readText } from '../lint/source-tree.ts';
import { userDirectory } from '../processes/cluster/user-directory.ts';

const GO_CODEC = 'dev/interop/go/bin/codec';
const MAX_UINT64 = 2n ** 64n - 1n;

type Convert = (value: unknown) => unknown;

const directory = userDirectory();
afterAll(() => rm(directory, { recursive: true, force: true }));

async function importCode(name: string, code: string) {
  await writeFile(join(directory, name), code);
  return import(join(directory, name));
}

/** Imports a configured copy of the codec, together with the page's FSM. */
async function importGuide(timeNotBuiltin: boolean) {
  const { code } = transformSync(readText('examples/go-msgpack/codec.ts'), { loader: 'ts' });
  const configured = code.replace(/(?<=TIME_NOT_BUILTIN = )false/, String(timeNotBuiltin));
  const name = `codec-${timeNotBuiltin}.mjs`;
  const codec = await importCode(name, `${configured}\nexport { Timestamp };`);
  const fsm = encodingExample('ItemStore').replaceAll('go-msgpack/codec.ts', name);
  return { ...codec, ...(await importCode(`fsm-${name}`, fsm)) };
}

const byteByByte = (data: Uint8Array) => Readable.from(Array.from(data, (byte) => Buffer.of(byte)));
const latin1 = (text: string) => Buffer.from(text, 'latin1');

describe.each([
  ['default', false],
  ['WriteExt', false],
  ['TimeNotBuiltin', true],
  ['v0.5', true],
])('with the %s handle', async (handle, timeNotBuiltin) => {
  const guide = await importGuide(timeNotBuiltin);
  const { Timestamp, ItemStore, encode, decode, asArray, asEntries, asBytes } = guide;
  const fromGo = (sample: string) => execFileSync(GO_CODEC, ['write', handle, sample]);
  const checkInGo = (sample: string, input: Uint8Array) =>
    execFileSync(GO_CODEC, ['check', handle, sample], { input, stdio: 'pipe' });

  const item = {
    Key: latin1('\xff'),
    Value: Buffer.from('1f8bff00c3', 'hex'),
    Flags: MAX_UINT64,
    Modified: new Timestamp(1.7e9, 123_456_789),
  };
  const tagged = handle === 'v0.5' ? 'Strings' : 'strings';
  const names = ['__proto__', '\xff', '\xfe', '4', ''];
  const values = {
    LastIndex: 7,
    [tagged]: ['', '\ufeffé😀'],
    Bytes: [null, ...[0, 15, 16, 65_535, 65_536].map((size) => Buffer.alloc(size, 0xff))],
    Ints: [0n, -1n, 2n ** 32n, 2n ** 53n + 1n, -(2n ** 63n), 2n ** 63n - 1n],
    Floats: [0.5, 3, 2 ** 40, 1e300],
    Times: [
      Timestamp.zero,
      new Date(1000),
      new Date(1005),
      new Timestamp(-1, 999_999_999),
      new Timestamp(2 ** 35, 1),
    ],
    Lists: [null, [], [true], Array(16).fill(false)],
    ByName: [null, new Map(), new Map(names.map((name, i) => [latin1(name), i + 1]))],
    ByID: new Map([
      [1n, 'a'],
      [MAX_UINT64, 'b'],
    ]),
    Millis: 1.7e12,
    Pointer: undefined,
    Omitted: '',
  };

  it('writes every type in the table', () => {
    checkInGo('values', encode(values));
  });

  it('reads every type in the table', () => {
    const read = guide.asStruct(decode(fromGo('values')));
    const asMap = (map: unknown, asKey: Convert, asValue: Convert) =>
      map && new Map(asEntries(map).map(([key, value]: unknown[]) => [asKey(key), asValue(value)]));
    const converted = {
      LastIndex: guide.asNumber(read.LastIndex),
      [tagged]: asArray(read[tagged]).map(guide.asString),
      Bytes: asArray(read.Bytes).map(asBytes),
      Ints: asArray(read.Ints).map(guide.asBigInt),
      Floats: asArray(read.Floats).map(guide.asNumber),
      Times: asArray(read.Times).map(guide.asTime),
      Lists: asArray(read.Lists).map(asArray),
      ByName: asArray(read.ByName).map((map: unknown) => asMap(map, asBytes, guide.asNumber)),
      ByID: asMap(read.ByID, guide.asBigInt, guide.asString),
      Millis: guide.asNumber(read.Millis),
      Pointer: read.Pointer,
      Omitted: guide.asString(read.Omitted),
    };
    expect(converted).toEqual({ ...values, Pointer: null });
    // toEqual ignores nanoseconds, but Go compares them.
    checkInGo('values', encode(converted));
  });

  it('writes decoded values back without conversion', () => {
    checkInGo('values', encode(decode(fromGo('values'))));
  });

  it('keeps whole floats in an interface{}, even between threads', () => {
    const decoded = decode(fromGo('floats'));
    checkInGo('floats', encode(guide.asJSONValue(decoded)));
    checkInGo('floats', encode(structuredClone(guide.asJSONValue(decoded))));
    expect(() => checkInGo('floats', encode(decoded))).toThrow(/expected .* got/);
  });

  it('writes the numbers in parsed JSON as floats', () => {
    const parsed = { memory: 2n ** 28n, list: [0, 0.5, true, null, 'é', { n: -3 }] };
    checkInGo('floats', encode(guide.asJSONValue(parsed)));
    checkInGo('floats', encode(guide.asJSONValue(guide.asJSONValue(parsed))));
    expect(() => guide.asJSONValue([new Date()])).toThrow('JSON value');
  });

  it('applies and writes a command with a type byte', () => {
    const fsm = new ItemStore();
    fsm.apply({ data: new Uint8Array(fromGo('command')), index: 1 });
    expect([...fsm.items.values()]).toEqual([item]);
    checkInGo('command', guide.encodeSetItem(item));
    const rounded = guide.encodeSetItem({ ...item, Modified: new Date(item.Modified) });
    expect(() => checkInGo('command', rounded)).toThrow(/expected .* got/);
  });

  it('restores and persists a snapshot that is a stream of values', async () => {
    const fsm = new ItemStore();
    await fsm.restore(byteByByte(fromGo('snapshot')));
    expect(fsm.items.get('\xff')).toEqual(item);
    const chunks: Uint8Array[] = [];
    await fsm.snapshot().persist({ write: async (chunk: Uint8Array) => chunks.push(chunk) });
    checkInGo('snapshot', Buffer.concat(chunks));
  });

  it('rejects a snapshot that ends anywhere but between records', async () => {
    const snapshot = fromGo('snapshot');
    const itemCounts: number[] = [];
    for (let size = 0; size <= snapshot.length; size++) {
      const fsm = new ItemStore();
      const [result] = await Promise.allSettled([
        fsm.restore(Readable.from([snapshot.subarray(0, size)])),
      ]);
      if (result.status === 'fulfilled') itemCounts.push(fsm.items.size);
    }
    expect(itemCounts).toEqual([0, 1, 2, 3]);
  });
});

it('throws instead of altering a value', async () => {
  const { encode, decode, asNumber, asString } = await importGuide(false);
  expect(() => encode(MAX_UINT64 + 1n)).toThrow('64-bit integer');
  expect(() => encode(new Set([1]))).toThrow('plain object');
  expect(() => encode(new Date(Number.NaN))).toThrow('valid date');
  expect(() => decode(Buffer.from('d40000', 'hex'))).toThrow('time extension');
  expect(() => asNumber(MAX_UINT64)).toThrow('safe integer');
  expect(() => asString(latin1('\xff'))).toThrow('utf-8');
});

describe('with encoding/json', async () => {
  const { code } = transformSync(readText('examples/go-json/codec.ts'), { loader: 'ts' });
  const { parseGoJSON, stringifyGoJSON } = await importCode('json.mjs', code);
  const go = (action: string, sample: string, input = '') =>
    execFileSync(GO_CODEC, [action, 'json', sample], { input, encoding: 'utf8' });

  it('reads and writes every type in the table', () => {
    const read = parseGoJSON(go('write', 'json'));
    const converted = { ...read, Ints: read.Ints.map(BigInt), Floats: read.Floats.map(Number) };
    expect(converted).toEqual({
      Ints: [0n, -1n, 2n ** 53n - 1n, 2n ** 53n + 1n, -(2n ** 63n), 2n ** 63n - 1n],
      Flags: MAX_UINT64,
      Floats: [7, 2, 0.1 + 0.2, 1_234_567_890_123_456.5, 1e20, 1e300, 1e-7],
      Strings: ['\\', '":9007199254740993,"', '9007199254740993', '\\ud800', '<é😀\u2028'],
      Value: Buffer.from('1f8bff00c3', 'hex').toString('base64'),
      Time: '2023-11-14T22:13:20.123456789Z',
      Nil: null,
    });
    for (const value of [read, converted]) go('check', 'json', stringifyGoJSON(value));
  });

  it('writes a new time as Go does', () => {
    const page = readText('docs/migration/go-encoding.md');
    const [, expression] = /For a new time, write `(.+?)`/.exec(page) ?? [];
    const times = [0, 1, 10, 100, 120, 123, 10_000, 10_100].map((ms) =>
      runInNewContext(String(expression), { date: new Date(ms) }),
    );
    expect(JSON.parse(go('echo', 'times', JSON.stringify(times)))).toEqual(times);
  });

  it('replaces the same surrogates as Go, in both keys and values', () => {
    const parts = ['\\ud83d', '\\uDE00', '\\\\', 'ud83d', '\\"', '😀', '\\ud7ff'];
    const texts = parts.flatMap((a) => parts.flatMap((b) => parts.map((c) => a + b + c)));
    const json = `[${texts.map((text) => `{"${text}":"${text}"}`).join()}]`;
    const inGo = JSON.parse(go('echo', 'strings', json));
    expect(JSON.parse(json)).not.toEqual(inGo);
    expect(parseGoJSON(json)).toEqual(inGo);
    expect(JSON.parse(stringifyGoJSON(JSON.parse(json)))).toEqual(inGo);
  });
});
