import { cp, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { readText } from '../lint/source-tree.ts';
import { type Kind, PeerProcess, peerCommand } from '../processes/cluster/peer-process.ts';
import { freeAddress } from '../processes/cluster/ports.ts';
import { killChildren } from '../processes/cluster/program.ts';
import { STEADY } from '../processes/cluster/steady-cluster.ts';
import { waitFor } from '../processes/cluster/wait.ts';

const section = /^## Replace a server\n([\s\S]*?)^## /m.exec(
  readText('docs/migration/mixed-clusters.md'),
);
const steps = (section?.[1]?.match(/(?<=^\d+\. ).*(\n +.+)*/gm) ?? []).map((step) =>
  step.replaceAll(/\n +/g, ' '),
);

const running = new Map<string, PeerProcess>();
const kinds = new Map<string, Kind>();
let directory = '';

beforeEach(async ({ onTestFinished }) => {
  directory = await temporaryDirectory(onTestFinished);
});

afterEach(killChildren);

interface Server {
  readonly id: string;
  readonly address: string;
}

const dataOf = (id: string, kind: Kind) => path.join(directory, `${id}-${kind}`);

async function start({ id, address }: Server, kind: Kind, ...more: string[]): Promise<void> {
  const flags = ['--id', id, '--bind', address, '--data', dataOf(id, kind), ...more];
  const peer = new PeerProcess([
    ...peerCommand(kind),
    '--config',
    JSON.stringify(STEADY),
    ...flags,
  ]);
  running.set(id, peer);
  kinds.set(id, kind);
  await peer.ready();
}

/** Retries a request until it succeeds, to ride out elections. */
function requestWithRetry(id: string, op: string, fields = {}) {
  const peer = running.get(id);
  if (peer === undefined) throw new Error(`${id} is not running`);
  return waitFor(`${op} on ${id}`, () => peer.request(op, fields));
}

async function stop(id: string): Promise<void> {
  await requestWithRetry(id, 'shutdown');
  expect(await running.get(id)?.exited).toBe(0);
  running.delete(id);
}

async function makeLeader({ id, address }: Server): Promise<void> {
  await waitFor(`${id} to lead`, async () => {
    const { leaderId, state } = await requestWithRetry(id, 'state');
    if (state === 'Leader') return true;
    await running.get(String(leaderId))?.request('transfer', { server: id, address });
    return false;
  });
}

interface Replacement {
  readonly leader: Server;
  readonly old: Server;
  readonly server: Server;
  readonly kind: Kind;
}

/** Performs one numbered step of the runbook. */
async function runStep(text: string, { leader, old, server, kind }: Replacement): Promise<void> {
  const step = text.replace('**Go leader only:** ', '');
  if (step !== text && kinds.get(leader.id) !== 'go') return;
  const call = /^Call `(\w+)/.exec(step)?.[1]?.replace('Add', 'add');
  if (call !== undefined) {
    const { id, address } = step.includes("the old server's ID") ? old : server;
    await requestWithRetry(leader.id, call, { server: id, address });
  } else if (step.startsWith('Stop the old server')) {
    await stop(old.id);
  } else if (step.startsWith('Start the replacement with a new ID, a new address')) {
    await start(server, kind);
  } else {
    expect(step).toMatch(/^Wait until .*appliedIndex.*commitIndex/);
    const { commitIndex } = await requestWithRetry(leader.id, 'state');
    await waitFor(`${server.id} to catch up`, async () => {
      const { appliedIndex } = await requestWithRetry(server.id, 'state');
      return Number(appliedIndex) >= Number(commitIndex);
    });
  }
}

async function replace(replacement: Replacement, order: readonly string[] = steps): Promise<void> {
  for (const step of order) await runStep(step, replacement);
}

it('migrates a cluster from Go to quorate and back by following docs/migration/mixed-clusters.md', async () => {
  const named = async (id: string): Promise<Server> => ({ id, address: await freeAddress() });
  const n1 = await named('n1');
  const n2 = await named('n2');
  const n3 = await named('n3');
  const n4 = await named('n4');
  const n5 = await named('n5');
  const n6 = await named('n6');
  const n7 = await named('n7');
  const write = (id: string, op: string, value: string) =>
    requestWithRetry(id, 'apply', { cmd: { op, key: 'greeting', value } });
  const read = async () =>
    (await requestWithRetry('n4', 'get', { key: 'greeting', mode: 'linear' })).value;
  expect(steps).toHaveLength(6);

  for (const server of [n1, n2, n3]) await start(server, 'go');
  await requestWithRetry('n1', 'bootstrap', { servers: [n1, n2, n3] });
  await makeLeader(n2);
  await write('n2', 'set', 'from Go');
  await replace({ leader: n2, old: n3, server: n6, kind: 'ts' });
  await replace({ leader: n2, old: n1, server: n4, kind: 'ts' });
  await makeLeader(n4);
  await replace({ leader: n4, old: n2, server: n5, kind: 'ts' });
  expect(await read()).toBe('from Go');

  // With a spare machine, the removal comes last.
  const [removal, addition] = [steps.slice(0, 2), steps.slice(2)];
  await replace({ leader: n4, old: n6, server: n7, kind: 'go' }, [...addition, ...removal]);

  // "Recover from snapshots alone": Go recovers from a copy of our snapshots.
  await write('n4', 'append', ' and back');
  await requestWithRetry('n4', 'snapshot');
  for (const id of ['n4', 'n7', 'n5']) await stop(id);
  const snapshotsOf = (kind: Kind) => path.join(dataOf('n4', kind), 'snapshots');
  await cp(snapshotsOf('ts'), snapshotsOf('go'), { recursive: true });
  const peersJSON = path.join(directory, 'peers.json');
  await writeFile(peersJSON, JSON.stringify([n4]));
  await start(n4, 'go', '--peers-json', peersJSON);
  expect(await read()).toBe('from Go and back');
});
