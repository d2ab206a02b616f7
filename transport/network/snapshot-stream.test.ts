import { describe, expect, it } from 'vitest';
import { transfer } from '../../dev/fixtures/ownership.ts';
import { IncomingSnapshot } from './snapshot-stream.ts';

async function lengthOf(snapshot: IncomingSnapshot): Promise<number> {
  let bytes = 0;
  for await (const chunk of snapshot) bytes += chunk.length;
  return bytes;
}

describe('IncomingSnapshot', () => {
  it('throws instead of yielding truncated data when read after being abandoned', async () => {
    for (const receivedBytes of [4, 10]) {
      const snapshot = new IncomingSnapshot(10, () => {});
      expect(snapshot.feed(new Uint8Array(receivedBytes))).toHaveLength(0);
      snapshot.abandon();
      await expect(lengthOf(snapshot)).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_CLOSED' });
      snapshot.feed(new Uint8Array(10 - receivedBytes));
      expect(snapshot.isFinished).toBe(true);
    }
  });

  it('does not throw when abandoned after being fully read', async () => {
    const snapshot = new IncomingSnapshot(10, () => {});
    expect(snapshot.feed(new Uint8Array(12))).toHaveLength(2);
    expect(await lengthOf(snapshot)).toBe(10);
    snapshot.abandon();
    expect(await lengthOf(snapshot)).toBe(0);
  });
});

it('yields chunks that the reader can transfer without losing the next request', async () => {
  const snapshot = new IncomingSnapshot(10, () => {});
  const rest = snapshot.feed(new Uint8Array(12));
  for await (const chunk of snapshot) transfer(chunk);
  expect(rest).toHaveLength(2);
});
