import { describe, expect, it } from 'vitest';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { Timestamp } from '../../internal/time/timestamp.ts';
import { ErrPipelineReplicationNotSupported } from '../../raft/errors.ts';
import type { Log } from '../../raft/ports/log.ts';
import { AppendEntriesRequest } from '../../raft/ports/messages.ts';
import { newInmemTransportWithTimeout } from '../../transport/inmem-transport.ts';
import { assertEqual } from './compare.ts';
import { logStoreConformance } from './log-store.ts';
import { snapshotStoreConformance } from './snapshot-store.ts';
import { stableStoreConformance } from './stable-store.ts';
import { transportConformance } from './transport.ts';

/** Returns the cases for a transport without pipelining that maps each entry through `change`. */
function casesWith(change: (log: Log) => Log) {
  return transportConformance({
    open() {
      const [, caller] = newInmemTransportWithTimeout('', GENEROUS_MS);
      const [address, server] = newInmemTransportWithTimeout('', GENEROUS_MS);
      caller.connect(address, server);
      const send = caller.appendEntries.bind(caller);
      caller.appendEntries = async (id, target, args) => {
        const entries = args.entries?.map(change) ?? [];
        const reply = await send(id, target, new AppendEntriesRequest({ ...args, entries }));
        const { rpcHeader } = reply;
        return Object.assign(reply, {
          rpcHeader: { ...rpcHeader, id: Buffer.from(rpcHeader.id ?? []) },
        });
      };
      caller.appendEntriesPipeline = () => Promise.reject(ErrPipelineReplicationNotSupported);
      return { caller, server };
    },
    close() {},
  });
}

describe('transportConformance', () => {
  it('accepts Buffers, empty bytes for null, and no pipelining in the safety cases', async () => {
    const cases = casesWith((log) => ({ ...log, data: Buffer.from(log.data ?? []) }));
    for (const { requiredForSafety, run } of cases) if (requiredForSafety) await run();
  });

  it('reports which field differs', async () => {
    const [first] = casesWith((log) => ({ ...log, data: log.data?.map(() => 102) ?? null }));
    await expect(first?.run()).rejects.toThrow('request.entries[0].data[1]: expected 105, got 102');
  });
});

it.each([
  [{ a: '1' }, { a: 1 }, 'it.a: expected 1, got "1"'],
  [{ a: 1n }, { a: 1 }, 'it.a: expected 1, got 1n'],
  [{}, { a: false }, 'it.a: expected false, got undefined'],
  [[1, 2], [1], 'it: expected a list of 1, got a list of 2'],
  [[7], Uint8Array.of(7), 'it: expected 1 bytes, got a list of 1'],
  [null, new Uint8Array(0), 'it: expected 0 bytes, got null'],
  [new Date(0), new Timestamp(0, 1), 'it: expected the time 0 s, 1 ns, got the time 0 s, 0 ns'],
])('reports the path and both values when assertEqual fails: %#', (actual, expected, text) => {
  expect(() => assertEqual('it', actual, expected)).toThrow(text);
});

const unused = { open: () => expect.fail(), reopen: () => expect.fail(), close() {} };

it.each([
  ['transport', transportConformance(unused), 17],
  ['log store', logStoreConformance(unused), 1],
  ['stable store', stableStoreConformance(unused), 1],
  ['snapshot store', snapshotStoreConformance(unused), 1],
])(
  'marks the safety cases of the %s suite, and omits internal tags from names',
  (_part, cases, others) => {
    expect(cases.filter(({ name }) => /S\d|test \d|#\d/.test(name))).toEqual([]);
    expect(cases.filter(({ requiredForSafety }) => !requiredForSafety)).toHaveLength(others);
  },
);
