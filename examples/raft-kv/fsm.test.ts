import { Readable } from 'node:stream';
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

it('explains that it cannot read JSON', async () => {
  const reader = Readable.from([Buffer.from('{"type":"write","changes":[["é",""]]}\n')]);
  await expect(new KeyValueFSM().restore(reader)).rejects.toThrow('JSON, not MessagePack');
});

it('rejects an unreadable backup before it is restored', async () => {
  const reader = Readable.from([Buffer.from('{}\n')]);
  await expect(new KeyValueFSM().checkRestore(reader)).rejects.toThrow('JSON, not MessagePack');
});
