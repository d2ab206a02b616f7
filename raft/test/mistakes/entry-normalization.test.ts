import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { TestCluster } from '../../../dev/fixtures/runtime.ts';
import { seededRandom } from '../../../internal/random.ts';
import { Timestamp } from '../../../internal/time/timestamp.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import {
  FakeRaft,
  inmemConfig,
  makeClusterCustom,
  newVirtualClock,
} from '../../../testing/index.ts';
import { Configuration } from '../../configuration.ts';
import type { LogInput } from '../../node.ts';
import type { CheckingFSM, FSMSnapshot } from '../../ports/fsm.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { recoverCluster } from '../../recover-cluster.ts';

/** Describes everything observable about a byte array, except its offset in the `Buffer` pool. */
function describeBytes(bytes: Uint8Array | null): string {
  if (bytes === null) return 'null';
  return `${bytes.constructor.name} [${bytes}] aligned to ${bytes.byteOffset % 8}`;
}

const plain = (...bytes: number[]): string => describeBytes(new Uint8Array(bytes));

/** Records the exact representation of each input, then mutates the input. */
class InspectingFSM implements CheckingFSM {
  readonly seen: unknown[] = [];
  readonly checked: string[] = [];
  readonly times: Date[] = [];

  checkCommand(data: Uint8Array | null): void {
    this.checked.push(describeBytes(data));
    data?.fill(9);
  }

  apply(log: Log): void {
    const { data, extensions, appendedAt } = log;
    if (log.type !== LogType.LogCommand) return;
    const rest = [Object.keys(log).join(), appendedAt.zoneOffsetSeconds, appendedAt.getTime() > 7];
    this.seen.push([describeBytes(data), describeBytes(extensions), ...rest]);
    data?.fill(9);
    extensions?.fill(9);
    this.times.push(appendedAt);
    appendedAt.setTime(7);
  }

  snapshot(): FSMSnapshot {
    return { persist: (sink) => sink.close(), release() {} };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const chunk of reader) this.seen.push(describeBytes(chunk));
  }
}

class InspectingBatchFSM extends InspectingFSM {
  applyBatch(logs: readonly Log[]): unknown[] {
    return logs.map((log) => this.apply(log));
  }
}

/** Returns entries the way a database driver might: with Buffers and extra fields. */
class RowStore extends InmemStore {
  override getLog(index: number): Log {
    return rowOf(super.getLog(index));
  }

  override getLogRange(first: number, last: number, maxBytes: number): Log[] {
    return super.getLogRange(first, last, maxBytes).map(rowOf);
  }
}

function rowOf(log: Log): Log & { rowID: number } {
  const { unixSeconds, nanoseconds } = log.appendedAt;
  return {
    rowID: 1,
    ...log,
    data: log.data?.length ? Buffer.from(log.data) : null,
    extensions: Buffer.from(log.extensions ?? []),
    appendedAt: new Timestamp(unixSeconds, nanoseconds, 3600),
  };
}

const medium = new Array<number>(100).fill(3);
const inputs = (): LogInput[] => [
  { data: Buffer.from([1]), extensions: Buffer.from([2]) },
  { data: new Uint8Array(medium) },
  { data: new Uint8Array(), extensions: new Uint8Array() },
  {},
];
const expected = [
  [plain(1), plain(2)],
  [plain(...medium), 'null'],
  [plain(), 'null'],
  [plain(), 'null'],
].map((bytes) => [...bytes, 'index,term,type,data,extensions,appendedAt', null, true]);

describe.each([InspectingFSM, InspectingBatchFSM])(
  'the entries passed to an FSM ($name)',
  (Machine) => {
    it('are identical on the leader, on a follower, after a restart and during recovery', async () => {
      const first = new Machine();
      const second = new Machine();
      const restarted = new Machine();
      const recovered = new Machine();
      const cluster = await new TestCluster().start(2, (i) => {
        return { fsm: i === 0 ? first : second, store: new RowStore() };
      });
      const node = await cluster.leader();
      for (const input of inputs()) node.raft.applyLog(input);
      await cluster.time.until(() => first.seen.length + second.seen.length === 8, 'both applied');
      await node.stop();
      node.prepareRestart(restarted);
      cluster.connect();
      await node.start();
      await cluster.time.until(() => restarted.seen.length === 4, 'it has applied them again');
      for (const { times } of [first, second, restarted]) expect(new Set(times).size).toBe(4);
      for (const one of cluster.nodes) await one.stop();
      const { config, store, snaps, transport, id, address } = node;
      const servers = [{ id, address, suffrage: 0 as const }];
      await recoverCluster(config, recovered, store, store, snaps, transport, { servers });
      for (const { seen } of [first, second, restarted, recovered]) expect(seen).toEqual(expected);
      expect([...first.checked, ...second.checked]).toEqual(expected.map(([data]) => data));
    });

    it('are identical with FakeRaft', () => {
      const fsm = new Machine();
      const raft = new FakeRaft(fsm);
      for (const input of inputs()) raft.applyLog(input);
      expect(fsm.seen).toEqual(expected);
    });
  },
);

it('passes aligned, plain Uint8Array chunks to restore()', async () => {
  const fsm = new InspectingFSM();
  const at = { index: 1, term: 1, configuration: new Configuration(), configurationIndex: 1 };
  const meta = { version: 1, id: 'a', ...at, peers: null, size: 3 } as const;
  const chunks = [Buffer.alloc(1, 1), Buffer.from([2]), new Uint8Array([0, 3]).subarray(1)];
  await new FakeRaft(fsm).restore(meta, Readable.from(chunks));
  expect(fsm.seen).toEqual([plain(1), plain(2), plain(3)]);
});

it('explains the failure when applyBatch() omits results for configuration entries', async () => {
  const fsm = Object.assign(new InspectingFSM(), {
    applyBatch: (logs: readonly Log[]) => logs.filter(({ type }) => type === LogType.LogCommand),
  });
  const reason = /expected \d, got 0: applyBatch\(\) also gets entries of type LogConfiguration/;
  await expect(new FakeRaft(fsm).addVoter('b', 'b:1')).rejects.toThrow(reason);
  const { nodes, time } = await new TestCluster().start(1, () => ({ fsm }));
  await time.until(() => nodes[0]?.raft.fatal !== null, 'the node has stopped');
  expect(nodes[0]?.raft.fatal?.message).toMatch(reason);
});

it('detects leader-only FSM state in ensureSame()', async () => {
  class Counting extends InspectingFSM {
    override snapshot(): FSMSnapshot {
      const state = new Uint8Array([this.checked.length]);
      return { persist: async (sink) => void (await sink.write(state)), release() {} };
    }
  }
  const conf = { ...inmemConfig(), clock: newVirtualClock(), random: seededRandom(1) };
  const makeFSMFunc = () => new Counting();
  await using cluster = await makeClusterCustom({ peers: 3, bootstrap: true, conf, makeFSMFunc });
  const leader = await cluster.leader();
  await cluster.ensureSame();
  await leader.apply(new Uint8Array(1));
  await expect(cluster.ensureSame()).rejects.toThrow('the same entries led to different states');
});
