import { defaultConfig, newRaft, silentLogger } from 'quorate';
import { serveCluster } from 'quorate/cluster';
import { newInmemSnapshotStore } from 'quorate/snapshot';
import { newInmemStore } from 'quorate/store';
import { MockFSM } from 'quorate/testing';
import { newTCPTransport } from 'quorate/transport';
import { expect, it, onTestFinished } from 'vitest';
import { readText } from '../lint/source-tree.ts';
import { codeBlocks } from './code-blocks.ts';
import { extractExamples, transpileExample } from './programs.ts';

const PAGE = 'docs/guides/cluster.md';
/** Long enough that no election starts by itself. */
const TIMEOUTS = { heartbeatTimeout: 30_000, electionTimeout: 30_000 };

const [code = ''] = extractExamples(codeBlocks(PAGE, readText(PAGE)))
  .filter(({ text }) => text.includes('serveWithTransfer'))
  .map((example) => transpileExample(example).replaceAll(/^import .*|^export /gm, ''));
const serveWithTransfer = new Function('serveCluster', `${code}; return serveWithTransfer;`)(
  serveCluster,
);

async function start(id: string) {
  const store = newInmemStore();
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, 10_000, silentLogger);
  const config = { ...defaultConfig(), localID: id, logger: silentLogger };
  const snapshots = newInmemSnapshotStore();
  const raft = await newRaft(config, new MockFSM(), store, store, snapshots, transport);
  onTestFinished(() => raft.shutdown({ transferLeadership: false }));
  return { raft, self: { id, address: transport.localAddr() }, ...serveWithTransfer(raft) };
}

it("transfers the leadership from any server with the guide's handler", async () => {
  const [a, b] = [await start('a'), await start('b')];
  await a.cluster.init([b.self.address], 0);
  await b.cluster.join([a.self.address]);
  await a.cluster.readIndex(0);
  for (const { raft } of [a, b]) raft.reloadConfig({ ...raft.reloadableConfig(), ...TIMEOUTS });

  // The caller is the target, then the leader, and then the target already leads.
  for (const target of [b, a, a]) {
    await b.transferTo(target.self);
    expect(target.raft.leaderWithID().id).toBe(target.self.id);
  }
  const nonMember = { ...a.self, id: 'c' };
  await expect(b.transferTo(nonMember)).rejects.toMatchObject({ outcome: 'applied' });
});
