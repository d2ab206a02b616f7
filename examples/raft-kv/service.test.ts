import { Socket } from 'node:net';
import { Readable } from 'node:stream';
import type { RaftNode } from 'quorate';
import { newLogger } from 'quorate/observer';
import { makeCluster } from 'quorate/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { encodeCommand, KeyValueFSM } from './fsm.ts';
import { handOver } from './leadership.ts';
import { applyAsLeader, currentLeader, type Service } from './service.ts';

function serviceOf(raft: RaftNode): Service {
  const fsm = new KeyValueFSM();
  const self = { id: raft.leaderWithID().id, httpAddress: 'copy:8001' };
  return {
    raft,
    fsm,
    self,
    logger: newLogger({ level: 'OFF' }),
    raftAddress: 'copy:7001',
    peerSockets: new Set(),
    isStopping: false,
  };
}

it("ignores the leader's address in state that was copied from another cluster", async () => {
  await using cluster = await makeCluster(1);
  const raft = await cluster.leader();
  await raft.barrier(0);
  const service = serviceOf(raft);
  const { fsm, self } = service;
  for (const clusterID of ['original', raft.clusterID()]) {
    const leader = { id: self.id, httpAddress: 'original:8001', clusterID };
    await fsm.restore(Readable.from([encodeCommand({ type: 'leader', leader })]));
    expect(currentLeader(service)).toEqual(clusterID === 'original' ? null : leader);
  }
});

it('refuses writes during a handover, and waits until the peers have disconnected', async () => {
  await using cluster = await makeCluster(1);
  const raft = await cluster.leader();
  const service = serviceOf(raft);
  const { signal } = new AbortController();
  const timeout = vi.spyOn(AbortSignal, 'timeout').mockReturnValue(signal);
  onTestFinished(() => timeout.mockRestore());
  service.peerSockets.add(new Socket());
  // The peer disconnects during the second attempt.
  const transfer = raft.leadershipTransfer.bind(raft);
  vi.spyOn(raft, 'leadershipTransfer')
    .mockImplementationOnce(transfer)
    .mockImplementationOnce(() => {
      service.peerSockets.clear();
      return transfer();
    });
  const handover = handOver(service);
  await expect(applyAsLeader(service, [['a', null]], signal)).rejects.toThrow('shutting down');
  await handover;
  expect(service.peerSockets.size).toBe(0);
});
