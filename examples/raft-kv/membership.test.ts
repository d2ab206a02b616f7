import { once } from 'node:events';
import { createServer } from 'node:http';
import { ServerSuffrage } from 'quorate';
import { newLogger } from 'quorate/observer';
import { inmemConfig, makeCluster, newVirtualClock } from 'quorate/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { KeyValueFSM } from './fsm.ts';
import { admit } from './membership.ts';
import type { Service } from './service.ts';

const { signal } = new AbortController();
const { Nonvoter } = ServerSuffrage;

/** Starts a cluster, and a joiner that reports `status` over HTTP but never catches up. */
async function startJoiner() {
  const status = { id: 'joiner', raftAddress: 'joiner:1', clusterID: '', lastIndex: 0 };
  const httpAddress = await freeAddress();
  const server = createServer((_request, response) => response.end(JSON.stringify(status)));
  onTestFinished(() => void server.close());
  const { hostname, port } = new URL(`http://${httpAddress}`);
  await once(server.listen(Number(port), hostname), 'listening');

  const cluster = await makeCluster(2, { ...inmemConfig(), clock: newVirtualClock() });
  onTestFinished(() => cluster.close());
  const raft = await cluster.leader();
  const service: Service = {
    raft,
    fsm: new KeyValueFSM(),
    self: { id: raft.leaderWithID().id, httpAddress: 'leader:2' },
    logger: newLogger({ level: 'OFF' }),
    raftAddress: raft.leaderWithID().address,
    peerSockets: new Set(),
    isStopping: false,
  };
  return {
    raft,
    status,
    join: () => admit(service, { id: status.id, httpAddress }, signal),
    member: () =>
      raft
        .getConfiguration()
        .configuration()
        .servers.find(({ id }) => id === status.id),
  };
}

it('adds a joiner as a non-voter once, and retries only its promotion', async () => {
  const { raft, join, member } = await startJoiner();
  const addVoter = vi.spyOn(raft, 'addVoter');
  const replies = [await join(), await join()];
  expect(member()?.suffrage).toBe(Nonvoter);
  const index = raft.getConfiguration().index();
  for (const reply of replies) expect(reply).toEqual({ isVoter: false, index });
  expect(addVoter.mock.calls.map(([, , prevIndex]) => prevIndex)).toEqual([index, index]);
});

it('lets an empty non-voter correct its address', async () => {
  const { status, join, member } = await startJoiner();
  await join();
  status.raftAddress = 'corrected:1';
  await join();
  expect(member()).toMatchObject({ suffrage: Nonvoter, address: 'corrected:1' });
});

it('does not move a non-voter that has data', async () => {
  const { status, join } = await startJoiner();
  await join();
  Object.assign(status, { raftAddress: 'copy:1', lastIndex: 1 });
  await expect(join()).rejects.toThrow('is a member at joiner:1');
});

it('does not move a voter to an empty server', async () => {
  const { raft, status, join } = await startJoiner();
  await raft.addVoter(status.id, 'original:1', 0, { unchecked: true });
  await expect(join()).rejects.toThrow('is a member at original:1');
});
