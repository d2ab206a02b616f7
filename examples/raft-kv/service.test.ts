import { Readable } from 'node:stream';
import { newLogger } from 'quorate/observer';
import { makeCluster } from 'quorate/testing';
import { expect, it } from 'vitest';
import { encodeCommand, KeyValueFSM } from './fsm.ts';
import { currentLeader, type Service } from './service.ts';

it("ignores the leader's address in state that was copied from another cluster", async () => {
  await using cluster = await makeCluster(1);
  const raft = await cluster.leader();
  await raft.barrier(0);
  const fsm = new KeyValueFSM();
  const self = { id: raft.leaderWithID().id, httpAddress: 'copy:8001' };
  const service: Service = {
    raft,
    fsm,
    self,
    logger: newLogger({ level: 'OFF' }),
    raftAddress: 'copy:7001',
    peerSockets: new Set(),
    isStopping: false,
  };
  for (const clusterID of ['original', raft.clusterID()]) {
    const leader = { id: self.id, httpAddress: 'original:8001', clusterID };
    await fsm.restore(Readable.from([encodeCommand({ type: 'leader', leader })]));
    expect(currentLeader(service)).toEqual(clusterID === 'original' ? null : leader);
  }
});
