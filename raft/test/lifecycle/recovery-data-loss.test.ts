import { describe, expect, it, vi } from 'vitest';
import { entry, voters } from '../../../dev/fixtures/core.ts';
import { stoppedNode, storeSnapshot } from '../../../dev/fixtures/recovery.ts';
import { ListFSM } from '../../../dev/fixtures/runtime.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { defaultConfig } from '../../config.ts';
import {
  DATABASES,
  NEEDED_SNAPSHOT,
  RECOVERY,
  readRecord,
  writeRecord,
} from '../../ports/stable.ts';
import { getConfiguration } from '../../read-configuration.ts';
import { type RecoverClusterOptions, recoverCluster } from '../../recover-cluster.ts';
import { selfOf } from '../../runtime/shared/node-dependencies.ts';
import { readRecoveredState } from '../../runtime/startup/recovery.ts';

type Fault = 'none' | 'missing' | 'state.bin' | 'meta.json' | 'all missing' | 'all corrupt';
const ACCEPT = { acceptDataLoss: true };

/** A server with snapshots at 2 and 4, whose log is compacted up to 4 and ends at `lastIndex`. */
async function survivor(fault: Fault, lastIndex = 4) {
  const { node, store, snaps, files } = await stoppedNode(lastIndex - 1);
  for (const index of [2, 4]) await storeSnapshot(snaps, index, 2, [`up to ${index}`]);
  await writeRecord(store.inner, NEEDED_SNAPSHOT, { index: 4, term: 2 });
  store.inner.deleteRange(1, 4);
  const affected = fault.startsWith('all') ? 2 : Number(fault !== 'none');
  for (const { id } of (await snaps.list()).slice(0, affected)) {
    const path = `base/snapshots/${id}`;
    const file = fault === 'meta.json' ? fault : 'state.bin';
    if (fault.endsWith('missing')) await files.remove(path);
    else await (await files.create(`${path}/${file}`)).write(utf8('{'));
  }
  const warn = vi.fn();
  const log = { ...silentLogger, warn, child: () => log };
  const config = { ...node.config, logger: log };
  const trans = node.transport;
  const recover = (options?: RecoverClusterOptions, fsm = new ListFSM()) =>
    recoverCluster(config, fsm, store, store, snaps, trans, voters('a'), options);
  const start = async () => {
    const fsm = new ListFSM();
    const dependencies = { config, fsm, logs: store, stable: store, snaps, trans, logger: log };
    const state = await readRecoveredState({ ...dependencies, self: selfOf(config, trans) });
    return { ...state, applied: fsm.applied };
  };
  const members = () => getConfiguration(config, node.fsm, store, store, snaps, trans);
  const expectLogged = (first: number) =>
    expect(warn).toHaveBeenCalledWith(
      expect.objectContaining({ 'first-index': first, 'last-index': lastIndex }),
      'data loss was accepted, recovering without these entries',
    );
  return { node, store, snaps, recover, start, members, expectLogged };
}

describe.each<[Fault, number, string[]]>([
  ['missing', 4, ['up to 2']],
  ['missing', 6, ['up to 2']],
  ['state.bin', 4, ['up to 2']],
  ['state.bin', 6, ['up to 2']],
  ['meta.json', 4, ['up to 2']],
  ['all missing', 4, []],
  ['all corrupt', 6, []],
])('recovery with a snapshot fault (%s) and entries up to %i', (fault, lastIndex, kept) => {
  const keptIndex = kept.length === 0 ? 0 : 2;

  it('refuses, names the remedy and changes nothing', async () => {
    const { store, snaps, recover } = await survivor(fault, lastIndex);
    const before = await snaps.list();
    await expect(recover()).rejects.toThrow('pass { acceptDataLoss: true }');
    expect([store.writes, await snaps.list()]).toEqual([[], before]);
  });

  it('logs the lost entries with acceptDataLoss, and reuses no index', async () => {
    const { recover, start, expectLogged } = await survivor(fault, lastIndex);
    await recover(ACCEPT);
    expectLogged(keptIndex + 1);
    expect(await start()).toMatchObject({ applied: kept, snapshotIndex: lastIndex, loss: null });
  });

  it('can be repeated after a failure to delete the log', async () => {
    const { store, recover, start } = await survivor(fault, lastIndex);
    store.onWrite = () => Promise.reject(new Error('power loss'));
    await expect(recover(ACCEPT)).rejects.toThrow('power loss');
    store.onWrite = () => {};
    await recover(ACCEPT);
    expect(await start()).toMatchObject({ applied: kept, snapshotIndex: lastIndex });
  });

  it('gives up at startup only what the recovery request allows', async () => {
    const { store, start, expectLogged } = await survivor(fault, lastIndex);
    const request = { clusterID: '0123456789abcdef', hasBegun: false };
    for (const acceptLossAfter of [undefined, keptIndex + 1]) {
      await writeRecord(store, RECOVERY, { ...request, acceptLossAfter });
      await expect(start()).rejects.toThrow(/replace this server|failed to load any/);
    }
    await writeRecord(store, RECOVERY, { ...request, acceptLossAfter: keptIndex });
    const expected = { applied: kept, snapshotIndex: lastIndex + 1, clusterID: request.clusterID };
    expect(await start()).toMatchObject(expected);
    expectLogged(keptIndex + 1);
    expect(await start()).toMatchObject(expected);
  });
});

it('separates a server that lost entries from one that was recovered with them', async () => {
  const [intact, corrupt] = [await survivor('none'), await survivor('missing')];
  await intact.recover(ACCEPT);
  await corrupt.recover(ACCEPT);
  expect((await corrupt.start()).clusterID).not.toBe((await intact.start()).clusterID);
});

it('refuses to give up entries if the configuration has other servers', async () => {
  const { node, store, snaps } = await survivor('missing');
  const { config, fsm, transport } = node;
  const before = await snaps.list();
  await expect(
    recoverCluster(config, fsm, store, store, snaps, transport, voters('a', 'b'), ACCEPT),
  ).rejects.toThrow('a configuration that contains only this server');
  expect([store.writes, await snaps.list()]).toEqual([[], before]);
});

it('refuses other servers after an earlier loss, until the log has moved past it', async () => {
  const { node, store, snaps, recover, start } = await survivor('missing');
  const recoverBoth = () =>
    recoverCluster(
      node.config,
      new ListFSM(),
      store,
      store,
      snaps,
      node.transport,
      voters('a', 'b'),
    );
  for (const step of [() => recover(ACCEPT), recover, start]) {
    await step();
    await expect(recoverBoth()).rejects.toThrow('an earlier recovery gave up entries');
  }
  await store.storeLogs([entry(5, 2)]);
  await recoverBoth();
});

it('logs the lost entries to logOutput if the config has no logger', async () => {
  const { node, store, snaps } = await survivor('missing');
  const lines: string[] = [];
  const logOutput = { write: (line: string) => void lines.push(line) };
  const config = { ...defaultConfig(), localID: 'a', logOutput };
  await recoverCluster(config, node.fsm, store, store, snaps, node.transport, voters('a'), ACCEPT);
  expect(lines.join('')).toContain('recovering without these entries: first-index=3 last-index=4');
});

it('says so if it finds a compacted log and no snapshot', async () => {
  const { recover } = await survivor('all missing', 6);
  await expect(recover()).rejects.toThrow('the log starts at 5, but there is no readable snapshot');
});

it('never builds on a state machine whose restore failed', async () => {
  const { recover, store } = await survivor('none');
  const fsm = Object.assign(new ListFSM(), { restore: () => Promise.reject(new Error('a bug')) });
  await expect(recover(ACCEPT, fsm)).rejects.toThrow('failed to restore any');
  expect(store.writes).toEqual([]);
});

it.each(['recover', 'start'] as const)(
  'forgets a database on %s only if the in-memory FSM has the whole state',
  async (operation) => {
    const [lost, intact] = [await survivor('all missing'), await survivor('none')];
    for (const { store } of [lost, intact]) await writeRecord(store, DATABASES, ['']);
    await expect(lost[operation]()).rejects.toThrow('is missing');
    // Without the mark, the FSM would load a checkpoint as its state once the snapshots are back.
    expect(await readRecord(lost.store, DATABASES)).toEqual(['']);
    await intact[operation]();
    expect(await readRecord(intact.store, DATABASES)).toEqual([]);
  },
);

it('rejects an acceptDataLoss that is not a boolean', async () => {
  const { recover } = await survivor('missing');
  await expect(recover(Object({ acceptDataLoss: 'false' }))).rejects.toThrow('acceptDataLoss');
});

it.each<Fault>(['missing', 'all missing'])(
  'does not return an outdated configuration if snapshots are lost (%s)',
  async (fault) => {
    const { members } = await survivor(fault);
    await expect(members()).rejects.toThrow('the snapshot at index 4, term 2 is missing');
  },
);
