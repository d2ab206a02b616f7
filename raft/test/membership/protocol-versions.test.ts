import { describe, expect, it } from 'vitest';
import { ListFSM, TestCluster, type TestNode } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { bootstrapCluster } from '../../bootstrap.ts';
import { Configuration, ServerSuffrage } from '../../configuration.ts';
import { decodePeers } from '../../configuration-codec.ts';
import { ErrUnsupportedProtocol } from '../../errors.ts';
import type { Future } from '../../future.ts';
import { LogType } from '../../ports/log.ts';
import type { ProtocolVersion } from '../../ports/messages.ts';
import type { Raft } from '../../raft.ts';

/** Adds a node with this protocol version. Before version 3, its ID is its address. */
function add(nodes: TestCluster, protocolVersion: ProtocolVersion): TestNode {
  const address = `${String.fromCharCode('a'.charCodeAt(0) + nodes.nodes.length)}:1`;
  const localID = protocolVersion < 3 ? address : 'named';
  return nodes.add({ config: { protocolVersion, localID } });
}

function serverOf({ config, address }: TestNode) {
  return { suffrage: ServerSuffrage.Voter, id: config.localID, address };
}

async function clusterOf(...versions: ProtocolVersion[]) {
  const nodes = new TestCluster();
  for (const version of versions) add(nodes, version);
  const configuration = new Configuration(nodes.nodes.map(serverOf));
  for (const { config, store, snaps, transport } of nodes.nodes) {
    await bootstrapCluster(config, store, store, snaps, transport, configuration);
  }
  nodes.connect();
  for (const node of nodes.nodes) await node.start();
  return { nodes, time: nodes.time, leader: await leaderOf(nodes) };
}

/** Waits until all nodes agree on the leader's address. */
async function leaderOf(nodes: TestCluster): Promise<TestNode> {
  const known = () => new Set(nodes.nodes.map(({ raft }) => raft.leader()));
  const findLeader = () =>
    nodes.nodes.find(({ address, isLeader }) => isLeader && known().has(address));
  await nodes.time.until(
    () => findLeader() !== undefined && known().size === 1,
    'there is one leader',
  );
  const leader = findLeader();
  if (leader === undefined) throw new Error('the leader stepped down right after its election');
  return leader;
}

function addressesOf({ raft }: TestNode): string[] {
  const { servers } = raft.getConfiguration().configuration();
  return servers.map(({ address }) => address);
}

/** Returns the names of the methods that fail with ErrUnsupportedProtocol. */
async function unsupportedMethods(nodes: TestCluster, raft: Raft): Promise<string[]> {
  const calls: Record<string, () => Future> = {
    addPeer: () => raft.addPeer('z:1'),
    removePeer: () => raft.removePeer('z:1'),
    addVoter: () => raft.addVoter('z:1', 'z:1'),
    removeServer: () => raft.removeServer('z:1'),
    addNonvoter: () => raft.addNonvoter('z:1', 'z:1'),
    demoteVoter: () => raft.demoteVoter('z:1'),
    leadershipTransfer: () => raft.leadershipTransfer(),
    leadershipTransferToServer: () => raft.leadershipTransferToServer('z:1', 'z:1'),
  };
  const unsupported: string[] = [];
  for (const [name, call] of Object.entries(calls)) {
    const error = await nodes.time.error(call());
    if (error?.message === ErrUnsupportedProtocol.message) unsupported.push(name);
  }
  return unsupported;
}

describe('protocol version', () => {
  const transfers = ['leadershipTransfer', 'leadershipTransferToServer'];
  it.each<[ProtocolVersion, string[]]>([
    [1, ['addVoter', 'removeServer', 'addNonvoter', 'demoteVoter', ...transfers]],
    [2, ['addNonvoter', 'demoteVoter', ...transfers]],
    [3, ['addPeer', 'removePeer']],
  ])('%i rejects unsupported methods before any other check', async (version, known) => {
    const nodes = new TestCluster();
    const raft = await add(nodes, version).start();
    expect(await unsupportedMethods(nodes, raft)).toEqual(known);
    await nodes.time.error(raft.shutdown());
    expect(await unsupportedMethods(nodes, raft)).toEqual(known);
  });

  it.each<ProtocolVersion>([1, 2])(
    '%i requires the server ID to equal its address',
    async (version) => {
      const node = new TestCluster().add({ config: { protocolVersion: version } });
      await expect(node.start()).rejects.toThrow(
        'when running with ProtocolVersion < 3, LocalID must be set to the network address',
      );
    },
  );
});

describe('a cluster on a legacy protocol version', () => {
  // Go: TestRaft_ProtocolVersion_Upgrade_1_2
  it('lets a version 1 leader add and remove a version 2 server by address', async () => {
    const { nodes, time, leader } = await clusterOf(1, 1);
    expect(await time.error(leader.raft.addNonvoter('z:1', 'z:1'))).toEqual(ErrUnsupportedProtocol);
    expect(await time.error(leader.raft.demoteVoter('a:1'))).toEqual(ErrUnsupportedProtocol);
    const added = add(nodes, 2);
    await added.start();
    nodes.connect();
    expect(await time.error(leader.raft.addPeer(added.address))).toBeNull();
    expect(await time.error(leader.raft.apply(utf8('x')))).toBeNull();
    await nodes.waitForConvergence(1);
    expect(await leaderOf(nodes)).toBe(leader);
    expect(nodes.nodes.map(addressesOf)).toEqual(nodes.nodes.map(() => ['a:1', 'b:1', 'c:1']));
    expect(await time.error(leader.raft.removePeer(added.address))).toBeNull();
    expect(addressesOf(leader)).toEqual(['a:1', 'b:1']);
    await nodes.close();
  });

  // Go: TestRaft_ProtocolVersion_Upgrade_2_3
  it('lets a version 2 leader add a version 3 server by ID and remove a legacy server', async () => {
    const { nodes, time, leader } = await clusterOf(2, 2);
    const added = add(nodes, 3);
    await added.start();
    nodes.connect();
    const joined = leader.raft.addVoter(added.config.localID, added.address);
    expect(await time.error(joined)).toBeNull();
    expect(await time.error(leader.raft.apply(utf8('x')))).toBeNull();
    await nodes.waitForConvergence(1);
    expect(nodes.nodes.map(addressesOf)).toEqual(nodes.nodes.map(() => ['a:1', 'b:1', 'c:1']));
    const old = nodes.nodes.find((node) => node !== leader && node !== added);
    expect(await time.error(leader.raft.removePeer(old?.address ?? ''))).toBeNull();
    expect(addressesOf(leader)).toEqual([leader.address, added.address].sort());
    await nodes.close();
  });

  it.each<[ProtocolVersion, number]>([
    [1, LogType.LogRemovePeerDeprecated],
    [2, LogType.LogConfiguration],
  ])('writes backward-compatible configuration entries on version %i', async (version, type) => {
    const nodes = new TestCluster();
    const node = add(nodes, version);
    const raft = await node.start();
    await nodes.time.result(raft.bootstrapCluster(new Configuration([serverOf(node)])));
    await leaderOf(nodes);
    const first = await node.store.getLog(1);
    expect(first.type).toBe(LogType.LogRemovePeerDeprecated);
    const { servers } = decodePeers(first.data ?? new Uint8Array(), node.transport);
    expect(servers).toEqual([serverOf(node)]);
    const change = raft.addPeer('a:1');
    await nodes.time.result(change);
    expect((await node.store.getLog(raft.lastIndex())).type).toBe(type);
    await nodes.close();
    node.prepareRestart(new ListFSM());
    await node.start();
    expect(addressesOf(node)).toEqual(['a:1']);
    await nodes.close();
  });
});
