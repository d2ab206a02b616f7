/** Runs the JavaScript blocks of `docs/guides/typed-state-machines.md`. */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readCodeBlocks } from './page-service.ts';
import { guideProject, runNode } from './worker-guide-project.ts';

const [keeping, factory = '', reading = ''] = readCodeBlocks(
  'docs/guides/typed-state-machines.md',
  'js',
);

const IMPORTS = `
  import { defaultConfig, newRaft, silentLogger as logger } from 'quorate';
  import { newInmemSnapshotStore } from 'quorate/snapshot';
  import { newInmemStore } from 'quorate/store';
  import { newInmemTransport } from 'quorate/transport';
  import { typed, typedFSM } from 'quorate/typed';
  import { withSnapshotWorker } from 'quorate/worker';

  const [store, snapshots] = [newInmemStore(), newInmemSnapshotStore()];
  const [address, transport] = newInmemTransport('a');
  const timeouts = { heartbeatTimeout: 50, electionTimeout: 50, leaderLeaseTimeout: 50 };
  const config = { ...defaultConfig(), ...timeouts, localID: 'a', logger };
`;
const LEAD = `
  await raft.bootstrapCluster({ servers: [{ id: 'a', address }] });
  for await (const isLeader of raft.leaderCh()) if (isLeader) break;
`;

async function run(script: string, module = ''): Promise<string> {
  const cwd = guideProject();
  onTestFinished(() => rm(cwd, { recursive: true, force: true }));
  await writeFile(join(cwd, 'stock.js'), module);
  await writeFile(join(cwd, 'script.js'), `${IMPORTS}${script}\nawait raft.shutdown();`);
  return runNode(cwd, ['script.js']);
}

it('grants a role to one user of a restored state with an index and a constant', async () => {
  const output = await run(`${keeping}
    const fsm = typedFSM(machine);
    const raft = await newRaft(config, fsm, store, store, snapshots, transport);
    ${LEAD}
    for (const email of ['a@b', 'c@d']) await typed(raft, fsm).apply({ email });
    const backup = raft.snapshot();
    await backup;
    const { meta, reader } = await backup.open();
    await raft.restore(meta, reader);
    await typed(raft, fsm).apply({ email: 'a@b', role: 'admin' });
    console.log(JSON.stringify(state.users));`);
  expect(output).toBe('[{"roles":["read","admin"]},{"roles":["read"]}]\n');
});

it('reads typed state behind a snapshot worker, which builds its snapshots', async () => {
  const script = `${reading.replace('// On the leader:', LEAD)}
    await raft.snapshot();
    await typed(raft, fsm).apply({ item: 'apples', count: 1 });
    await raft.snapshot();
    console.log(raft.status().snapshotWorkerFailure);`;
  expect(await run(script, factory)).toBe('5\nnull\n');
});
