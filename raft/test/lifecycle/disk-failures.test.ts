import { describe, expect, it } from 'vitest';
import {
  type ClusterWithLeader,
  startUnbootstrapped,
  startWithLeader,
} from '../../../dev/fixtures/behavior.ts';
import { headerOf } from '../../../dev/fixtures/core.ts';
import { ExtendedHookedStore, HookedStore } from '../../../dev/fixtures/hooked-store.ts';
import { Gate, logOf } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { InmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { Configuration } from '../../configuration.ts';
import { ErrLogNotFound, ErrRaftShutdown } from '../../errors.ts';
import { AppendEntriesRequest } from '../../ports/messages.ts';
import { RPC } from '../../ports/transport.ts';
import { RaftState } from '../../state.ts';

describe('a leader whose disk hangs', () => {
  const LIMIT_MS = 300;

  async function startWithHungDisk(): Promise<
    ClusterWithLeader & { gate: Gate; store: HookedStore }
  > {
    const stores = [0, 1, 2].map(() => new ExtendedHookedStore());
    const cluster = await startWithLeader(3, (i) => ({
      store: stores[i] ?? new ExtendedHookedStore(),
      config: { diskTimeout: LIMIT_MS },
    }));
    const { store } = cluster.leader;
    if (!(store instanceof HookedStore)) throw new Error('expected a store that can hang');
    const gate = new Gate();
    store.onWrite = gate.pass;
    return { ...cluster, gate, store };
  }

  // Go: hashicorp/raft#503, hashicorp/raft#683
  it('stops after diskTimeout, but not before', async () => {
    const { nodes, time, leader, raft, others, gate } = await startWithHungDisk();
    const future = raft.apply(utf8('x'));
    const read = raft.apply(utf8('y'));
    await time.pass(LIMIT_MS - 20);
    expect(leader.isLeader).toBe(true);
    await time.until(() => raft.state() === RaftState.Shutdown, 'it stops', 50);
    expect(raft.fatal).toMatchObject({ code: 'ERR_STORE_TIMEOUT' });
    expect(raft.leaderWithID()).toEqual({ address: '', id: '' });
    for (const lost of [future, read]) {
      const error = await time.error(lost);
      expect([error === null, lost.outcome()]).toEqual(
        error === null ? [true, 'applied'] : [false, 'unknown'],
      );
    }
    const next = await nodes.leader(others);
    expect(await time.error(next.raft.apply(utf8('z')))).toBeNull();
    gate.open();
    await nodes.close();
  });

  // Go: hashicorp/raft#503
  it('stays stopped until restarted, even if the disk recovers', async () => {
    const { nodes, time, leader, raft, others, gate, store } = await startWithHungDisk();
    raft.apply(utf8('x'));
    await time.until(() => raft.state() === RaftState.Shutdown, 'it stops');
    const { writes } = store;
    gate.open();
    await time.pass(2000);
    expect(writes.filter((what) => what.startsWith('store')).length).toBeLessThanOrEqual(3);
    const late = raft.apply(utf8('late'));
    expect([await time.error(late), late.outcome()]).toEqual([ErrRaftShutdown, 'not-applied']);
    expect(raft.state()).toBe(RaftState.Shutdown);
    const next = await nodes.leader(others);
    await time.result(next.raft.apply(utf8('y')));
    await time.result(leader.stop());
    leader.prepareRestart();
    nodes.connect();
    await leader.start();
    await time.until(() => leader.applied.includes('y'), 'it catches up');
    await nodes.close();
  });

  // Go: hashicorp/raft#503
  it('keeps running if each write finishes within diskTimeout', async () => {
    const { nodes, time, leader, raft, store } = await startWithHungDisk();
    store.onWrite = () => time.clock.sleep(LIMIT_MS * 0.8);
    for (let i = 0; i < 5; i += 1) expect(await time.error(raft.apply(utf8(`${i}`)))).toBeNull();
    expect([leader.isLeader, raft.fatal]).toEqual([true, null]);
    store.onWrite = () => {};
    await nodes.close();
  });
});

describe('a leader whose snapshot store hangs', () => {
  // Go: hashicorp/raft#503
  it('stops if closing the sink times out during a restore, and is replaced', async () => {
    const gate = new Gate();
    class HangingSnapshots extends InmemSnapshotStore {
      override create(...args: Parameters<InmemSnapshotStore['create']>) {
        return Object.assign(super.create(...args), { close: gate.pass });
      }
    }
    const { nodes, time, leader, raft, others } = await startWithLeader(3, () => ({
      snaps: new HangingSnapshots(),
      config: { diskTimeout: 300 },
    }));
    const bytes = utf8('["x"]');
    const meta = { version: 1, index: 1, size: bytes.length };
    const restore = raft.restore(
      meta as never,
      (async function* () {
        yield bytes;
      })(),
    );
    await time.pass(2000);
    expect(raft.state()).toBe(RaftState.Leader);
    expect(leader.lines.join()).toMatch('disk operation is stalled');
    await time.until(() => raft.state() === RaftState.Shutdown, 'it stops', 2000);
    expect(raft.fatal).toMatchObject({
      code: 'ERR_STORE_TIMEOUT',
      message: expect.stringMatching(/^snapshot close timed out after 3000 ms$/),
    });
    expect(await time.error(restore)).toMatchObject({ code: 'ERR_STORE_TIMEOUT' });
    const next = await nodes.leader(others);
    expect(await time.error(next.raft.apply(utf8('z')))).toBeNull();
    gate.open();
    await nodes.close();
  });
});

describe('a membership change that cannot be persisted', () => {
  it('stops the node, which restarts with the old configuration', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, leader, raft } = await startWithLeader(1, { store });
    store.onWrite = () => Promise.reject(new Error('disk is full'));
    const change = raft.addVoter('z', 'z:1', 0, { unchecked: true });
    expect((await time.error(change))?.message).toMatch('disk is full');
    expect(raft.state()).toBe(RaftState.Shutdown);
    store.onWrite = () => {};
    await time.result(leader.stop());
    leader.prepareRestart();
    const again = await leader.start();
    const { servers } = (await time.result(again.getConfiguration())) ?? new Configuration();
    expect(servers.map(({ id }) => id)).toEqual(['a']);
    await time.until(() => leader.isLeader, 'it is elected without the new server');
    await nodes.close();
  });
});

describe('a failed log write', () => {
  // Go: hashicorp/raft#163
  it('stops the node without acknowledging the entries or changing the log', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, node, raft, trans } = await startUnbootstrapped(store);
    const send = (fields: object) => {
      const request = new AppendEntriesRequest({ rpcHeader: headerOf('c'), ...fields });
      return trans.appendEntries(node.id, node.address, request);
    };
    await time.result(send({ term: 1, entries: [logOf(1, 1), logOf(2, 1)] }));
    store.onWrite = (what) => {
      if (what.startsWith('replace')) throw new Error('bad sector');
    };
    const conflicting = { term: 2, prevLogEntry: 1, prevLogTerm: 1, entries: [logOf(2, 2)] };
    const response = send(conflicting).then(
      ({ success }) => success,
      () => 'no response',
    );
    await time.until(() => raft.state() === RaftState.Shutdown, 'it stops');
    expect([await time.result(response), raft.lastIndex()]).toEqual(['no response', 2]);
    store.onWrite = () => {};
    await time.result(nodes.close());
    expect(store.inner.getLog(2).term).toBe(1);
    expect(() => store.inner.getLog(3)).toThrow(ErrLogNotFound);
  });

  it('lets a transport that writes in a microtask send the cause before it is closed', async () => {
    const store = new ExtendedHookedStore();
    const { nodes, time, node } = await startUnbootstrapped(store);
    const { transport } = node;
    const events: string[] = [];
    const close = transport.close.bind(transport);
    transport.close = () => {
      events.push('closed');
      return close();
    };
    store.onWrite = (what) => {
      if (what.startsWith('store')) throw new Error('disk is full');
    };
    const entries = [logOf(1, 1)];
    const request = new AppendEntriesRequest({ rpcHeader: headerOf('c'), term: 1, entries });
    const rpc = new RPC(request, null, ({ error }) => {
      queueMicrotask(() => events.push(`sent ${error?.message}`));
    });
    await transport.consumer().send(rpc);
    await time.until(() => events.length === 2, 'it has responded and closed the transport');
    expect(events).toEqual([expect.stringMatching(/^sent .*disk is full/), 'closed']);
    await time.result(nodes.close());
  });
});
