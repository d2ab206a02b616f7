import { Readable } from 'node:stream';
import { unpack } from 'msgpackr';
import { expect, it } from 'vitest';
import { encodeCommand, encodeWrite, KeyValueFSM } from './fsm.ts';

const leader = { id: 'a', httpAddress: 'a:1', clusterID: 'c' };
const records = Object.entries({ empty: '', é: `\ufeff${'x'.repeat(70)}` });
const snapshot = Buffer.concat([encodeWrite(records), encodeCommand({ type: 'leader', leader })]);

it('restores a snapshot that arrives byte by byte', async () => {
  const fsm = new KeyValueFSM();
  await fsm.restore(Readable.from([...snapshot].map((byte) => Uint8Array.of(byte))));
  expect([fsm.records(), fsm.leader()]).toEqual([records, leader]);
});

it('rejects a snapshot that is truncated at any byte, and keeps its state', async () => {
  const fsm = new KeyValueFSM();
  for (let length = 0; length < snapshot.length; length++) {
    const reader = Readable.from([snapshot.subarray(0, length)]);
    await expect(fsm.restore(reader)).rejects.toThrow(/truncated|Unexpected end/);
  }
  expect(fsm.records()).toEqual([]);
});

it('encodes text as bytes only if it starts with a byte order mark', () => {
  const [plain, marked] = ['é\ufeff', '\ufeffé'];
  const { changes } = unpack(
    encodeWrite([
      [plain, marked],
      [marked, plain],
    ]),
  );
  expect(changes).toEqual([
    [plain, Buffer.from(marked)],
    [Buffer.from(marked), plain],
  ]);
});

it('reads commands in which every key and value is stored as bytes', async () => {
  const write = (key: string, value: Uint8Array | null) =>
    encodeCommand({ type: 'write', changes: [[Buffer.from(key), value]] });
  const commands = [
    write('é', Buffer.from('ü')),
    write('empty', Buffer.alloc(0)),
    encodeWrite([['deleted', 'x']]),
    write('deleted', null),
    encodeCommand({ type: 'leader', leader }),
  ];
  const fsm = new KeyValueFSM();
  await fsm.restore(Readable.from(commands));
  expect(Object.fromEntries(fsm.records())).toEqual({ é: 'ü', empty: '' });
});

it('rejects an unreadable backup before it is restored', async () => {
  const reader = Readable.from([Buffer.from('{}\n')]);
  await expect(new KeyValueFSM().checkRestore(reader)).rejects.toThrow('unknown command type');
});
