import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Future, type RaftNode, RaftState, silentLogger } from '../../index.ts';
import { seededRandom } from '../../internal/random.ts';
import { FakeRaft, inmemConfig, MockFSM, makeClusterCustom, newVirtualClock } from '../index.ts';

const command = Uint8Array.of(1);

function fail(): never {
  throw new Error('broken');
}

async function codeOf(future: Future): Promise<unknown> {
  return Object(await future.error()).code;
}

async function openSnapshot(raft: RaftNode) {
  await raft.apply(command);
  const future = raft.snapshot();
  await future;
  return { future, ...(await future.open()) };
}

describe.each(['Raft', 'FakeRaft'])('RaftNode contract: %s', (kind) => {
  /** Starts the leader of two voters. `methods` replace those of its FSM. */
  async function start(methods: object = {}) {
    const clock = newVirtualClock();
    const newFSM = () => Object.assign(new MockFSM(), methods);
    let raft: RaftNode;
    if (kind === 'Raft') {
      const conf = { ...inmemConfig(), logger: silentLogger, clock, random: seededRandom(1) };
      const cluster = await makeClusterCustom({
        peers: 2,
        bootstrap: true,
        conf,
        makeFSMFunc: newFSM,
      });
      onTestFinished(() => cluster.close());
      raft = await cluster.leader();
    } else {
      raft = new FakeRaft(newFSM());
      await raft.addVoter('b', 'b');
    }
    const self = raft.leaderWithID();
    const peer = raft.status().members.find(({ id }) => id !== self.id) ?? fail();
    return { raft, self, peer, settle: () => clock.sleep(20) };
  }

  it('applies a command and reports its position', async () => {
    const { raft } = await start();
    const index = raft.lastIndex() + 1;
    const future = raft.apply(command);
    expect(await future).toBe(1);
    expect([future.index(), future.outcome()]).toEqual([index, 'applied']);
    expect(await raft.readIndex()).toBe(index);
    expect(raft.status()).toMatchObject({ fsmIndex: index, lastTerm: raft.currentTerm() });
  });

  it.each([
    ['apply throws', { apply: fail }],
    ['apply rejects', { apply: async () => fail() }],
  ])('stops when %s', async (_name, methods) => {
    const apply = vi.fn<(log: { index: number }) => unknown>(methods.apply);
    const { raft } = await start({ apply });
    const future = raft.apply(command);
    const next = raft.apply(command);
    expect(await codeOf(future)).toBe('ERR_FSM_APPLY');
    expect(future.outcome()).toBe('unknown');
    expect(await raft.stopped).toEqual(await future.error());
    expect(raft.fatal).toBe(await raft.stopped);
    expect(raft.state()).toBe(RaftState.Shutdown);
    expect(await next.error()).not.toBeNull();
    expect(new Set(apply.mock.calls.map(([log]) => log.index)).size).toBe(1);
  });

  it('rejects a command that fails checkCommand, and continues', async () => {
    const { raft } = await start({ checkCommand: fail });
    expect(await codeOf(raft.apply(command))).toBe('ERR_INVALID_COMMAND');
    await raft.barrier();
  });

  it.each([
    ['removeServer', RaftState.Shutdown],
    ['demoteVoter', RaftState.Follower],
  ] as const)('steps down after calling %s on itself', async (method, state) => {
    const { raft, self, settle } = await start();
    await raft[method](self.id);
    await settle();
    expect([raft.state(), raft.fatal]).toEqual([state, null]);
  });

  it('transfers leadership only to another voter', async () => {
    const { raft, self, peer, settle } = await start();
    const transfer = (id: string) => codeOf(raft.leadershipTransferToServer(id, peer.address));
    expect(await transfer(self.id)).toBe('ERR_INVALID_TRANSFER_TARGET');
    expect(await transfer('unknown')).toBe('ERR_UNKNOWN_PEER');
    await raft.demoteVoter(peer.id);
    expect(await transfer(peer.id)).toBe('ERR_INVALID_TRANSFER_TARGET');
    expect(await codeOf(raft.leadershipTransfer())).toBe('ERR_NO_TRANSFER_TARGET');
    await raft.addVoter(peer.id, peer.address);
    await raft.leadershipTransfer();
    await settle();
    expect(raft.leader()).toBe(peer.address);
    expect(await codeOf(raft.apply(command))).toBe('ERR_NOT_LEADER');
  });

  it('verifies and transfers leadership while the FSM is busy, and catches up afterward', async () => {
    const gate = Promise.withResolvers<void>();
    const { raft, settle } = await start({ apply: () => gate.promise });
    const [term, index] = [raft.currentTerm(), raft.lastIndex()];
    const future = raft.apply(command);
    await settle();
    await raft.verifyLeader();
    await raft.leadershipTransfer();
    await settle();
    expect([raft.currentTerm(), raft.appliedIndex()]).toEqual([term + 1, index + 2]);
    expect(raft.status().fsmIndex).toBe(index);
    gate.resolve();
    await future;
    await raft.waitForApplied(index + 2);
  });

  it('applies a command that follows a restore to the restored state', async () => {
    const { raft } = await start();
    const { meta, reader } = await openSnapshot(raft);
    await raft.apply(command);
    const restored = raft.restore(meta, reader);
    expect(await raft.apply(command)).toBe(2);
    await restored;
  });

  it('takes a snapshot only after the FSM has applied an entry, and opens it once', async () => {
    const { raft, peer } = await start();
    expect(await codeOf(raft.snapshot())).toBe('ERR_NOTHING_NEW_TO_SNAPSHOT');
    const { future, meta } = await openSnapshot(raft);
    expect(meta.index).toBe(raft.lastIndex());
    await expect(future.open()).rejects.toMatchObject({ code: 'ERR_NO_SNAPSHOT' });
    await raft.demoteVoter(peer.id);
    expect(await codeOf(raft.snapshot())).toBe('ERR_SNAPSHOT_TOO_EARLY');
  });

  it.each([
    ['snapshot', fail],
    ['persist', () => ({ persist: fail, release() {} })],
  ])('continues when %s throws', async (_name, snapshot) => {
    const { raft } = await start({ snapshot });
    await raft.apply(command);
    expect(await codeOf(raft.snapshot())).toBe('ERR_SNAPSHOT');
    await raft.barrier();
  });

  it("continues after a restored snapshot's index", async () => {
    const { raft } = await start();
    const { meta, reader } = await openSnapshot(raft);
    await raft.apply(command);
    await raft.restore({ ...meta, index: 100 }, reader);
    expect(raft.lastIndex()).toBe(102);
    expect(await raft.apply(command)).toBe(2);
  });

  it('repeats the configuration after a restore, for an FSM that stores it', async () => {
    const storeConfiguration = vi.fn();
    const { raft } = await start({ storeConfiguration });
    const { meta, reader } = await openSnapshot(raft);
    await raft.restore({ ...meta, index: 100 }, reader);
    await raft.barrier();
    expect(storeConfiguration).toHaveBeenCalledWith(103, raft.getConfiguration().configuration());
    expect(raft.getConfiguration().index()).toBe(103);
  });

  it.each<[string, object, object, string, RaftState]>([
    ['a wrong size', {}, { size: 999 }, 'ERR_SNAPSHOT_SIZE_MISMATCH', RaftState.Leader],
    ['an unknown version', {}, { version: 9 }, 'ERR_UNSUPPORTED_SNAPSHOT', RaftState.Leader],
    ['an error in checkRestore', { checkRestore: fail }, {}, 'ERR_FSM_RESTORE', RaftState.Leader],
    ['an error in restore', { restore: fail }, {}, 'ERR_FSM_RESTORE', RaftState.Shutdown],
  ])('fails a restore with %s', async (_name, methods, fields, code, state) => {
    const { raft, settle } = await start(methods);
    const { meta, reader } = await openSnapshot(raft);
    const index = raft.lastIndex();
    expect(await codeOf(raft.restore({ ...meta, ...fields }, reader))).toBe(code);
    await settle();
    expect([raft.state(), raft.lastIndex()]).toEqual([state, index]);
  });

  it('reports lost leadership and rejects requests after shutdown', async () => {
    const snapshot = vi.fn();
    const { raft } = await start({ snapshot });
    await raft.apply(command);
    await raft.shutdown({ transferLeadership: false });
    expect(await raft.leaderCh().receive()).toEqual({ done: false, value: false });
    const futures = [
      raft.apply(command),
      raft.readIndex(),
      raft.snapshot(),
      raft.leadershipTransfer(),
      raft.bootstrapCluster(raft.getConfiguration().configuration()),
    ];
    for (const future of futures) expect(await codeOf(future)).toBe('ERR_RAFT_SHUTDOWN');
    expect(snapshot).not.toHaveBeenCalled();
  });

  it.each([
    'apply',
    'applyLog',
    'barrier',
    'readIndex',
    'waitForApplied',
    'bootstrapCluster',
    'addPeer',
    'removePeer',
    'addVoter',
    'removeServer',
    'leadershipTransferToServer',
    'restore',
    'shutdown',
    'registerObserver',
  ] as const)('throws if %s is passed an invalid argument', async (method) => {
    const { raft } = await start();
    const invalid = expect.objectContaining({ code: 'ERR_INVALID_ARGUMENT' });
    expect(() => Reflect.apply(raft[method], raft, [-1])).toThrow(invalid);
  });

  it('counts an entry as applied if the FSM finishes it during a shutdown', async () => {
    const applying = Promise.withResolvers<void>();
    const { raft, settle } = await start({ apply: () => applying.promise });
    const future = raft.apply(command);
    await settle();
    const stopped = raft.shutdown({ transferLeadership: false });
    expect(await codeOf(future)).toBe('ERR_RAFT_SHUTDOWN');
    applying.resolve();
    await stopped;
    expect(await raft.waitForApplied(future.index()).error()).toBeNull();
    expect(future.outcome()).toBe('unknown');
  });

  it("hides the caller's async context from the FSM", async () => {
    const storage = new AsyncLocalStorage<string>();
    onTestFinished(() => storage.disable());
    const { raft } = await start({ apply: () => storage.getStore() });
    expect(await storage.run('request', () => raft.apply(command))).toBeUndefined();
  });
});
