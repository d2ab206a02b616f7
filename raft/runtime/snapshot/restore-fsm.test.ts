import { expect, it } from 'vitest';
import { ListFSM } from '../../../dev/fixtures/runtime.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { Configuration } from '../../configuration.ts';
import type { FSM } from '../../ports/fsm.ts';
import type { CountingReader, ReadCloserWrapper } from '../../ports/snapshot.ts';
import { restoreFsm } from './restore-fsm.ts';

async function* chunks(): AsyncGenerator<Uint8Array> {
  yield new Uint8Array(3);
  yield new Uint8Array(4);
}

function isCountingWrapper(
  reader: AsyncIterable<Uint8Array>,
): reader is CountingReader & ReadCloserWrapper {
  return 'count' in reader && 'wrappedReadCloser' in reader;
}

const indexes = { index: 1, term: 1, configurationIndex: 1 };
const configuration = new Configuration();
const meta = { version: 1, id: 'a', ...indexes, peers: null, configuration, size: 7 };

it.each([
  ['returns its error', () => new Error('wrong format'), 'wrong format'],
  ['ignores a failed read', () => undefined, 'CRC mismatch'],
])('rejects a restore if the FSM %s', async (_, onError: () => void, cause) => {
  async function* corrupt(): AsyncGenerator<Uint8Array> {
    yield* chunks();
    throw new Error('CRC mismatch');
  }
  const fsm = new ListFSM();
  fsm.restore = (stream) => ListFSM.prototype.restore.call(fsm, stream).catch(onError);
  const restored = restoreFsm({ fsm, logger: silentLogger }, { meta, reader: corrupt() });
  await expect(restored).rejects.toThrow(`failed to restore snapshot a: ${cause}`);
});

it('exposes the byte count and the underlying stream to the FSM', async () => {
  const reader = chunks();
  const counts: number[] = [];
  const fsm: FSM = {
    apply: () => undefined,
    snapshot: () => expect.fail(),
    restore: async (stream) => {
      if (!isCountingWrapper(stream)) expect.fail('a plain stream');
      expect(stream.wrappedReadCloser()).toBe(reader);
      for await (const _chunk of stream) counts.push(stream.count());
    },
  };
  await restoreFsm({ fsm, logger: silentLogger }, { meta, reader });
  expect(counts).toEqual([3, 7]);
});
