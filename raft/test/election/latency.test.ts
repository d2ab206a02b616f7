import { describe, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { newInmemTransportWithTimeout } from '../../../transport/inmem-transport.ts';
import { defaultConfig } from '../../config.ts';
import { Configuration } from '../../configuration.ts';
import { ErrPipelineReplicationNotSupported } from '../../errors.ts';
import { RaftState } from '../../state.ts';

const { heartbeatTimeout, electionTimeout, leaderLeaseTimeout, commitTimeout } = defaultConfig();
const config = { heartbeatTimeout, electionTimeout, leaderLeaseTimeout, commitTimeout };

/** Delays a node's requests and their replies. Disables pipelining, which is the harder case. */
function addLatency({ transport, clock }: TestNode, roundTripMs: number): void {
  const delayed =
    <Args extends unknown[], Reply>(send: (...args: Args) => Promise<Reply>) =>
    async (...args: Args): Promise<Reply> => {
      await clock.sleep(roundTripMs / 2);
      const reply = await send.apply(transport, args);
      await clock.sleep(roundTripMs / 2);
      return reply;
    };
  transport.appendEntries = delayed(transport.appendEntries);
  transport.requestVote = delayed(transport.requestVote);
  transport.requestPreVote = delayed(transport.requestPreVote);
  transport.timeoutNow = delayed(transport.timeoutNow);
  transport.appendEntriesPipeline = () => Promise.reject(ErrPipelineReplicationNotSupported);
}

async function startDistant(roundTripMs: number) {
  const nodes = await new TestCluster().start(3, () => ({ config }));
  for (const node of nodes.nodes) addLatency(node, roundTripMs);
  return { nodes, time: nodes.time, leader: await nodes.leader() };
}

// hashicorp/raft cannot keep a new leader once the round trip reaches the 500 ms lease.
describe.each([100, 250, 300, 400, 450, 490])(
  'with the default timeouts and a %i ms round trip',
  (roundTripMs) => {
    it('keeps its leader for a minute', async () => {
      const { nodes, time, leader } = await startDistant(roundTripMs);
      const term = leader.raft.currentTerm();
      await time.pass(60_000);
      expect([leader.isLeader, leader.raft.currentTerm()]).toEqual([true, term]);
      await nodes.close();
    });

    it('writes, reads, and adds and removes a voter', async () => {
      const { nodes, time, leader } = await startDistant(roundTripMs);
      const { raft } = leader;
      const joiner = nodes.add({ config });
      addLatency(joiner, roundTripMs);
      nodes.connect();
      await joiner.start();
      expect(await time.error(raft.apply(utf8('x')))).toBeNull();
      expect(await time.error(raft.readIndex())).toBeNull();
      expect(await time.error(raft.addVoter(joiner.id, joiner.address))).toBeNull();
      expect(await time.error(raft.removeServer(joiner.id))).toBeNull();
      await nodes.close();
    });

    it('transfers leadership', async () => {
      const { nodes, time, leader } = await startDistant(roundTripMs);
      await time.pass(3000);
      expect(await time.error(leader.raft.leadershipTransfer())).toBeNull();
      expect(await nodes.leader()).not.toBe(leader);
      await nodes.close();
    });
  },
);

// hashicorp/raft survives this too, because it pipelines its periodic empty requests.
it('keeps an established leader while the round trip rises to 800 ms', async () => {
  const nodes = new TestCluster();
  const { time } = nodes;
  const { clock } = time;
  let roundTripMs = 0;
  const all = [nodes.add({ config }), nodes.add({ config })] as const;
  const newTransport = (address: string) =>
    newInmemTransportWithTimeout(address, 10_000, { clock, consumerCapacity: 256 })[1];
  for (const node of all) node.transport = newTransport(node.address);
  for (const node of all) {
    const proxy = newTransport(node.address);
    for (const { transport } of all) transport.connect(node.address, proxy);
    void (async () => {
      for await (const rpc of proxy.consumer()) {
        clock.setTimer(roundTripMs, () => void node.transport.consumer().trySend(rpc));
      }
    })();
    await node.start();
  }
  const members = new Configuration(all.map(({ id, address }) => ({ id, address })));
  await time.result(all[0].raft.bootstrapCluster(members));
  const { raft } = await nodes.leader();
  const term = raft.currentTerm();
  for (; roundTripMs < 800; roundTripMs += 20) await time.pass(200);
  await time.pass(30_000);
  expect([raft.state(), raft.currentTerm()]).toEqual([RaftState.Leader, term]);
  await nodes.close();
});
