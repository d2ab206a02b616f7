import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { serveCluster } from '../../addons/cluster/index.ts';
import { defaultConfig, newRaft, silentLogger } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import { MockFSM } from '../../testing/index.ts';
import { newTCPTransport } from '../../transport/index.ts';
import { codeBlocks } from '../documentation/code-blocks.ts';
import { extractExamples, transpileExample } from '../documentation/programs.ts';
import { GENEROUS_MS } from '../fixtures/real-world.ts';
import { readText } from '../lint/source-tree.ts';
import { closeClusters, makeCluster } from '../processes/cluster/steady-cluster.ts';

afterEach(closeClusters);

const POLL_OPTIONS = { timeout: GENEROUS_MS };
const COMMAND = utf8(JSON.stringify({ op: 'set', key: 'k', value: 'forwarded' }));

async function start(localID: string) {
  const [fsm, store] = [new MockFSM(), newInmemStore()];
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, 10_000);
  const config = { ...defaultConfig(), localID, logger: silentLogger };
  const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
  onTestFinished(() => raft.shutdown({ transferLeadership: false }));
  const calls = { ping: vi.fn(() => localID) };
  const cluster = serveCluster(raft, { calls });
  return { raft, fsm, calls, cluster, address: transport.localAddr() };
}

it('forwards while a Go server follows, and says why it cannot while one leads', async () => {
  const theirs = await makeCluster([{ id: 'go', kind: 'go' }]);
  await theirs.start('go');
  const { address } = theirs.node('go');
  const [a, b] = [await start('a'), await start('b')];
  await a.cluster.init([b.address], 0);
  await b.cluster.join([address, a.address], { nonvoter: true });
  await a.raft.addVoter('go', address);
  await b.cluster.apply(COMMAND, 0);
  await expect
    .poll(() => theirs.request('go', 'get', { key: 'k', mode: 'stale' }), POLL_OPTIONS)
    .toMatchObject({ value: 'forwarded' });

  await a.raft.leadershipTransferToServer('go', address);
  await expect.poll(() => b.raft.leaderWithID().id, POLL_OPTIONS).toBe('go');
  const cause = { code: 'ERR_UNSUPPORTED_PROTOCOL', message: expect.stringMatching('Go server') };
  await expect(b.cluster.apply(COMMAND, 0)).rejects.toMatchObject({
    code: 'ERR_NOT_APPLIED',
    cause,
  });
  await expect(b.cluster.readIndex(0)).rejects.toMatchObject(cause);
  await b.cluster.join([a.address], { nonvoter: true });
});

it('runs no handler and no job while a Go server leads, and resumes afterward', async () => {
  const theirs = await makeCluster([{ id: 'go', kind: 'go' }]);
  await theirs.startAll();
  await theirs.leader();
  const { raft, calls, cluster, address } = await start('a');
  const signals: AbortSignal[] = [];
  void cluster.whileLeader(async (signal) => {
    signals.push(signal);
    await once(signal, 'abort');
  });
  const aborted = () => signals.map((signal) => signal.aborted);
  async function expectGoToLead() {
    await expect.poll(() => raft.leaderWithID().id, POLL_OPTIONS).toBe('go');
    await expect(cluster.call('ping', undefined, 0)).rejects.toMatchObject({
      code: 'ERR_NOT_APPLIED',
      cause: { code: 'ERR_UNSUPPORTED_PROTOCOL' },
    });
    expect(await cluster.leader(0)).toMatchObject({ id: 'go', meta: null });
  }

  await theirs.request('go', 'addVoter', { server: 'a', address });
  await expectGoToLead();
  expect([aborted(), calls.ping.mock.calls]).toEqual([[], []]);

  await theirs.request('go', 'transfer', { server: 'a', address });
  await expect.poll(aborted, POLL_OPTIONS).toEqual([false]);
  expect(await cluster.call('ping', undefined, 0)).toBe('a');

  await raft.leadershipTransferToServer('go', theirs.node('go').address);
  await expectGoToLead();
  expect(aborted()).toEqual([true]);
  expect(calls.ping).toHaveBeenCalledOnce();
});

async function importRecipe() {
  const page = 'docs/migration/mixed-clusters.md';
  const examples = extractExamples(codeBlocks(page, readText(page)));
  const [code = ''] = examples.filter(({ text }) => text.includes('goURL')).map(transpileExample);
  const library = JSON.stringify(pathToFileURL('dist/bundle/index.js'));
  return await import(
    `data:text/javascript,${encodeURIComponent(code.replace(/["']quorate["']/, library))}`
  );
}

it('is ready and writes under a Go leader with the recipe of the mixed-cluster page', async () => {
  const theirs = await makeCluster([{ id: 'go', kind: 'go' }]);
  await theirs.startAll();
  await theirs.leader();
  // The Go service's own API. `ahead` stands for entries that have not reached the follower.
  let ahead = 0;
  await using api = createServer(async (request, response) => {
    if (request.url === '/go/apply')
      await theirs.request('go', 'apply', { cmd: await json(request) });
    response.end(`${Number((await theirs.request('go', 'state'))['appliedIndex']) + ahead}\n`);
  }).listen(0, '127.0.0.1');
  await once(api, 'listening');
  const { raft, cluster, address } = await start('a');
  const goURL = (id: string) => `http://127.0.0.1:${Object(api.address()).port}/${id}`;
  const { isReady, write } = (await importRecipe()).duringMigration(raft, cluster, goURL);
  const value = async () =>
    (await theirs.request('go', 'get', { key: 'k', mode: 'stale' }))['value'];

  expect(await isReady()).toBe(false);
  await theirs.request('go', 'addNonvoter', { server: 'a', address });
  await expect.poll(() => raft.status().members.length, POLL_OPTIONS).toBe(2);
  expect(await isReady()).toBe(false);
  await theirs.request('go', 'addVoter', { server: 'a', address });
  await expect.poll(isReady, POLL_OPTIONS).toBe(true);
  await write(COMMAND);
  expect(await value()).toBe('forwarded');
  ahead = 1;
  expect(await isReady()).toBe(false);

  // Without the pause, each call would cost five errors.
  for (let calls = 0; calls < 50; calls += 1) await cluster.members();
  const errors = theirs.peer('go').log.match(/unknown rpc type 113/g) ?? [];
  expect(errors.length).toBeGreaterThanOrEqual(5);
  expect(errors.length).toBeLessThan(25);

  await theirs.request('go', 'transfer', { server: 'a', address });
  await expect.poll(isReady, POLL_OPTIONS).toBe(true);
  await write(utf8(JSON.stringify({ op: 'set', key: 'k', value: 'direct' })));
  await expect.poll(value, POLL_OPTIONS).toBe('direct');
});

it("throws the FSM's rejection from the recipe's write under a Node.js leader", async () => {
  const { raft, fsm, cluster, address } = await start('a');
  await cluster.init([address], 0);
  await cluster.readIndex(0);
  const { write } = (await importRecipe()).duringMigration(raft, cluster, () => '');
  await write(COMMAND);
  vi.spyOn(fsm, 'apply').mockImplementation(() => Object(new Error('that key already exists')));
  await expect(write(COMMAND)).rejects.toThrow('that key already exists');
});
