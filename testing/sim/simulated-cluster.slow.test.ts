import { describe, expect, it, vi } from 'vitest';
import { utf8, utf8ToString } from '../../internal/bytes.ts';
import type { FSM, FSMSnapshot } from '../../raft/ports/fsm.ts';
import type { Log } from '../../raft/ports/log.ts';
import { PooledLog } from '../../raft/ports/pooled-log.ts';
import { ENTRY_OVERHEAD_BYTES, Entries } from '../../raft/runtime/log/entries.ts';
import { newSimulatedCluster } from './simulated-cluster.ts';

/** A typical user state machine, which counts words. */
class WordCount implements FSM {
  readonly counts = new Map<string, number>();

  apply(log: Log): number {
    const word = utf8ToString(log.data);
    const count = (this.counts.get(word) ?? 0) + 1;
    this.counts.set(word, count);
    return count;
  }

  snapshot(): FSMSnapshot {
    const text = JSON.stringify([...this.counts].sort());
    return { persist: async (sink) => void (await sink.write(utf8(text))), release() {} };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    let text = '';
    for await (const chunk of reader) text += utf8ToString(chunk);
    this.counts.clear();
    for (const [word, count] of JSON.parse(text)) this.counts.set(word, count);
  }
}

describe('SimulatedCluster', () => {
  it('applies commands and converges deterministically under faults', async () => {
    const runs = [];
    for (let run = 0; run < 2; run += 1) {
      const cluster = newSimulatedCluster({
        seed: 7,
        fsm: () => new WordCount(),
        faults: ['kill', 'power-loss', 'isolate', 'loss', 'pause'],
      });
      for (let i = 0; i < 40; i += 1) await cluster.apply(utf8(`w${i % 3}`)).catch(() => {});
      await cluster.settle();
      const states = cluster.ids.map((id) => Object.fromEntries(cluster.fsm(id)?.counts ?? []));
      expect(Object.keys(states[0] ?? {})).toHaveLength(3);
      expect(states[0]).toEqual(states[2]);
      runs.push([cluster.nowMs, states, cluster.trace]);
      await cluster.close();
    }
    expect(runs[0]).toEqual(runs[1]);
  });

  it('caches the same entries however much of a block earlier runs have used', async () => {
    // Eight of these fill a block to 89%, so the blocks reach 32 MiB before the commands do.
    const command = new Uint8Array(7300);
    const pool = () => new PooledLog(command, 0, command.length);
    const cachedBytes = async (earlierCommands: number): Promise<number> => {
      const { buffer } = pool();
      while (pool().buffer === buffer);
      for (let i = 0; i < earlierCommands; i += 1) pool();
      const { promise, resolve } = Promise.withResolvers<void>();
      const fsm = () => Object.assign(new WordCount(), { apply: () => promise });
      // This seed draws batches that are large enough for a backlog of all the commands.
      await using cluster = newSimulatedCluster({ seed: 9, nodes: 1, fsm });
      await cluster.leader();
      using append = vi.spyOn(Entries.prototype, 'append');
      for (let i = 0; i < 4200; i += 1) cluster.propose(command);
      await cluster.run(500);
      cluster.propose(command);
      await cluster.run(100);
      resolve();
      const entries = append.mock.contexts.at(-1);
      return entries instanceof Entries ? entries.bytes : 0;
    };
    const first = await cachedBytes(0);
    expect(await cachedBytes(3)).toBe(first);
    expect(first).toBeGreaterThanOrEqual(4201 * (command.length + ENTRY_OVERHEAD_BYTES));
  });

  it('continues after the leader crashes or is partitioned', async () => {
    await using cluster = newSimulatedCluster({ seed: 1, fsm: () => new WordCount() });
    expect(await cluster.apply(utf8('a'))).toBe(1);
    const first = await cluster.leader();
    cluster.crash(first, 'power-loss', 5_000);
    expect(cluster.raft(first)).toBeNull();
    expect(await cluster.apply(utf8('a'))).toBe(2);
    await cluster.until(() => cluster.fsm(first)?.counts.get('a') === 2);
    cluster.isolate(await cluster.leader());
    await cluster.run(5_000);
    cluster.heal();
    expect(await cluster.apply(utf8('a'))).toBe(3);
    await cluster.settle();
  });

  it('waits for pending applies before comparing states in settle()', async () => {
    for (let seed = 1; seed <= 25; seed += 1) {
      await using cluster = newSimulatedCluster({
        seed,
        fsm: () => new WordCount(),
        faults: ['kill', 'power-loss', 'isolate', 'pause'],
      });
      for (let i = 0; i < 20; i += 1) await cluster.apply(utf8('a')).catch(() => {});
      await cluster.settle();
    }
  });

  it('advances all clocks with skipTime()', async () => {
    const sessions = () => {
      const fsm = new WordCount();
      const apply = fsm.apply.bind(fsm);
      fsm.apply = (log) => {
        if (log.appendedAt.getTime() > 1_700_000_000_000 + 3_600_000) fsm.counts.clear();
        return apply(log);
      };
      return fsm;
    };
    await using cluster = newSimulatedCluster({ seed: 1, fsm: sessions });
    expect(await cluster.apply(utf8('a'))).toBe(1);
    expect(await cluster.apply(utf8('a'))).toBe(2);
    cluster.skipTime(2 * 3_600_000);
    expect(await cluster.apply(utf8('a'))).toBe(1);
    await cluster.settle();
  });

  it('reports the first entry after which two servers diverge', async () => {
    const odd = (id: string) => {
      const fsm = new WordCount();
      const apply = fsm.apply.bind(fsm);
      fsm.apply = (log) => (id === 'n2' && utf8ToString(log.data) === 'b' ? 0 : apply(log));
      return fsm;
    };
    await using cluster = newSimulatedCluster({ seed: 1, fsm: odd });
    const all = async () => {
      for (const word of ['a', 'b', 'a']) await cluster.apply(utf8(word));
      await cluster.settle();
    };
    await expect(all()).rejects.toThrow(/in different states after entry \d+ \("b"\)\n {2}\[1\]: /);
  });

  it('reports timeouts and invalid arguments', async () => {
    await using cluster = newSimulatedCluster({ seed: 1, nodes: 1, fsm: () => new WordCount() });
    await expect(cluster.until(() => false, 100)).rejects.toMatchObject({ code: 'ERR_SIMULATION' });
    expect(() => cluster.crash('n9')).toThrow('id must be one of n1, got n9');
    const until = (isDone: unknown) => Reflect.apply(cluster.until, cluster, [isDone]);
    await expect(until(5)).rejects.toThrow('isDone must be a function, got 5');
    await expect(until(async () => true)).rejects.toThrow('must be synchronous, got a promise');
    expect(() => Reflect.apply(cluster.crash, cluster, ['n1', 'powerloss'])).toThrow(
      `kind must be 'kill' or 'power-loss', got "powerloss"`,
    );
    expect(() => cluster.skipTime(-1)).toThrow('ms must be a number of milliseconds, 0 or more');
    const text: Uint8Array = Object('text');
    await expect(cluster.apply(text)).rejects.toThrow('command must be a Uint8Array, got');
    expect(() => newSimulatedCluster({ seed: 1, nodes: 0, fsm: () => new WordCount() })).toThrow(
      'nodes must be an integer from 1 to 7, got 0',
    );
  });

  it('rejects calls after close(), even if the nodes were still starting', async () => {
    const cluster = newSimulatedCluster({ seed: 1, fsm: () => new WordCount() });
    await cluster.close();
    await cluster.close();
    await expect(cluster.apply(utf8('a'))).rejects.toThrow('this simulated cluster is closed');
    await expect(cluster.run(1)).rejects.toThrow('this simulated cluster is closed');
  });

  it('times out until() after 200 election timeouts by default', async () => {
    const limits = new Set<number>();
    for (const seed of [1, 2, 3, 4]) {
      const cluster = newSimulatedCluster({ seed, fsm: () => new WordCount() });
      await cluster.leader();
      const configs = cluster.ids.map((id) => cluster.raft(id)?.reloadableConfig());
      const longest = Math.max(...configs.map((config) => config?.electionTimeout ?? 0));
      for (const id of cluster.ids) cluster.crash(id, 'kill', 1_000_000);
      const startMs = cluster.nowMs;
      await expect(cluster.until(() => false)).rejects.toMatchObject({ code: 'ERR_SIMULATION' });
      expect(cluster.nowMs - startMs).toBe(Math.ceil(200 * longest));
      limits.add(longest);
    }
    expect(limits.size).toBeGreaterThan(1);
  });
});
