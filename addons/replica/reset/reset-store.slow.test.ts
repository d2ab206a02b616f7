import { expect, it, onTestFinished, vi } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { LogType } from '../../../raft/ports/log.ts';
import { IDENTITY, NEEDED_SNAPSHOT, writeRecord } from '../../../raft/ports/stable.ts';
import { Raft } from '../../../raft/raft.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../../store/inmem-store.ts';
import { CONFIRM_RESET } from '../../admin/requests/confirm-reset.ts';
import { withAdminClient } from '../../admin/reset/with-admin-client.ts';
import { type Entry, encodeEntry } from '../commands/entry.ts';
import { CLUSTER_NAME } from '../peers/cluster-name.ts';
import { resetStore } from './reset-store.ts';

const TICK: Entry = { kind: 'tick', tick: 1, elapsedMs: 1 };
const OPENED: Entry = { kind: 'opened' };
const OTHER = '0123456789abcdef';

async function storeOf(serverID: string, clusterID: string, entries: Entry[] = [OPENED]) {
  const store = Object.assign(newInmemStore(), { snapshots: newInmemSnapshotStore() });
  await writeRecord(store, IDENTITY, { clusterID, serverID });
  await writeRecord(store, CLUSTER_NAME, 'orders');
  const entry = { term: 1, type: LogType.LogCommand, extensions: null, appendedAt: ZERO_TIME };
  store.storeLogs(entries.map((one, at) => ({ ...entry, index: at + 1, data: encodeEntry(one) })));
  return store;
}

type Store = Awaited<ReturnType<typeof storeOf>>;

/** Starts a cluster and waits until it is ready. The leader is first in `ids`. */
async function cluster(names: string) {
  const replicas = new SimulatedReplicas({
    seed: 1,
    ids: [...names],
    machine: () => new Register(),
  });
  replicas.start();
  await replicas.allReady();
  const raft = replicas.get('a').node?.raft;
  const leader = raft?.leaderWithID().id ?? '';
  const clusterID = raft?.clusterID() ?? '';
  const ids = [leader, ...[...names].filter((id) => id !== leader)];
  const addresses = ids.map((id) => replicas.addressOf(id));
  /** Returns the reason for a successful reset, or "refused: " followed by the error message. */
  const reset = (store: Store, { id = '', acceptDataLoss = '', at = addresses } = {}) =>
    replicas.asAdminClient(async (stream, clock) => {
      const moveAside = vi.fn();
      const outcome = await resetStore({
        id,
        acceptDataLoss,
        addresses: at,
        store,
        moveAside,
        stream,
        clock,
      }).catch((error) =>
        error.code === 'ERR_RESET_REJECTED' ? `refused: ${error.message}` : error,
      );
      expect(moveAside).toHaveBeenCalledTimes(outcome === null || /^refused/.test(outcome) ? 0 : 1);
      return outcome;
    });
  const stop = (id = ''): Promise<Store> => {
    replicas.crash(replicas.get(id));
    return storeOf(id, clusterID);
  };
  const confirm = (at = '', id = '', of = clusterID) =>
    replicas.asAdminClient((stream, clock) =>
      withAdminClient(stream, clock, (ask) =>
        ask(replicas.addressOf(at), CONFIRM_RESET, { clusterID: of, id }, 20_000),
      ),
    );
  const members = () => raft?.status().members.map(({ id }) => id);
  return { replicas, ids, clusterID, reset, stop, confirm, members };
}

it.each([
  ['voter', true],
  ['non-voter', false],
])('removes a %s, even if the reset is repeated, so that it rejoins empty', async (_, isVoter) => {
  const { replicas, reset, stop, members } = await cluster('ab');
  const c = Object.assign(replicas.add('c', [replicas.addressOf('a')]), { isVoter });
  replicas.start();
  await replicas.allReady();
  const store = await stop('c');
  expect(await reset(store)).toContain('without c, which has been removed');
  expect(await reset(store)).toMatch(/a majority has the data without c$/);
  expect(members()).toEqual(['a', 'b']);
  replicas.wipe(c);
  replicas.start();
  await replicas.allReady();
});

it('keeps the data and advises a retry if the removal fails', async () => {
  const { ids, reset, stop } = await cluster('abc');
  const store = await stop(ids[1]);
  const remove = vi.spyOn(Raft.prototype, 'removeServer').mockImplementationOnce(() => {
    throw new RaftError('ERR_CONFIGURATION_CHANGED', 'configuration changed');
  });
  onTestFinished(() => remove.mockRestore());
  expect(await reset(store)).toMatch(/^refused: .* did not confirm the removal.*repeat the reset/s);
  expect(await reset(store)).toContain('has been removed');
});

it('rejects resetting a copy of a running member that only the leader can reach', async () => {
  const { replicas, ids, clusterID, reset, members } = await cluster('abc');
  const [leader = '', id = ''] = ids;
  const outcome = await reset(await storeOf(id, clusterID), { at: [replicas.addressOf(leader)] });
  expect(outcome).toMatch(/^refused: . is still running.*--copy/s);
  expect(members()).toContain(id);
});

it('loses no writes if stopped members return after copies of their data were reset', async () => {
  const { replicas, ids, reset, stop } = await cluster('abcde');
  const leader = replicas.get(ids[0] ?? '');
  const removed = ids.slice(2);
  for (const id of removed) {
    expect(await reset(await stop(id))).toContain('has been removed');
    await replicas.call(leader, (node) => node.apply('', id, 10_000));
  }
  const written = leader.machine?.commands;
  expect(written).toHaveLength(3);
  // The removed members, a majority of the original cluster, run on their own at first.
  for (const id of ids.slice(0, 2)) await stop(id);
  replicas.start(removed.map((id) => replicas.get(id)));
  await replicas.run(10_000);
  replicas.start();
  await replicas.allReady();
  for (const { machine } of replicas.replicas) expect(machine?.commands).toEqual(written);
});

it('allows resetting a member whose host has just gone silent', async () => {
  const { replicas, ids, reset, stop } = await cluster('abc');
  const [leader = '', id = ''] = ids;
  replicas.isolate(replicas.get(id));
  const at = [replicas.addressOf(leader)];
  expect(await reset(await stop(id), { at })).toContain('has been removed');
});

it('rejects resetting one of two voters before the leader notices that it is alone', async () => {
  const { ids, reset, stop } = await cluster('ab');
  expect(await reset(await stop(ids[1]))).toMatch(
    /^refused: no leader .*#recovering-from-quorum-loss/s,
  );
});

it('rejects resetting either of two stopped servers in a cluster of three', async () => {
  const { ids, reset, stop } = await cluster('abc');
  for (const store of [await stop(ids[1]), await stop(ids[2])]) {
    expect(await reset(store)).toMatch(/^refused: no leader/);
  }
});

it('allows resetting servers until only two voters remain', async () => {
  const { ids, reset, stop } = await cluster('abcde');
  for (const store of [await stop(ids[1]), await stop(ids[2])]) {
    expect(await reset(store)).toContain('a majority has the data');
  }
  expect(await reset(await stop(ids[3]))).toContain('a majority has the data');
  expect(await reset(await stop(ids[4]))).toMatch(/^refused: no leader/);
});

it('gets no reset confirmation from a stale leader that has lost quorum', async () => {
  const { replicas, ids, stop, confirm } = await cluster('abc');
  const status = replicas.get(ids[0] ?? '').node?.raft?.status();
  await Promise.all([stop(ids[1]), stop(ids[2])]);
  const stale = vi.spyOn(Raft.prototype, 'status').mockImplementation(() => Object(status));
  onTestFinished(() => stale.mockRestore());
  await expect(confirm(ids[0], ids[1])).rejects.toMatchObject({ code: 'ERR_LEADERSHIP_LOST' });
});

it('excludes the server being reset from the majority, even if it is still running', async () => {
  const { ids, stop, confirm } = await cluster('abc');
  await stop(ids[2]);
  for (const id of ids.slice(0, 2)) {
    await expect(confirm(ids[0], id)).rejects.toThrow(`without ${id}, fewer than a majority`);
  }
});

it('rejects resetting a running server, even with acceptDataLoss', async () => {
  const { clusterID, reset } = await cluster('abc');
  const store = await storeOf('b', clusterID);
  expect(await reset(store)).toMatch(/^refused: b is still running/);
  expect(await reset(store, { acceptDataLoss: clusterID })).toMatch(/^refused: b is still running/);
});

it("ignores another cluster's leader and requires the stored cluster ID in acceptDataLoss", async () => {
  const { ids, clusterID, reset, confirm } = await cluster('abc');
  const store = await storeOf('d', OTHER);
  expect(await reset(store)).toMatch(
    new RegExp(
      `a is in cluster ${clusterID}.*do not start any server with old data.*--accept-data-loss ${OTHER}`,
      's',
    ),
  );
  await expect(confirm(ids[0], 'd', OTHER)).rejects.toMatchObject({ code: 'ERR_CLUSTER_MISMATCH' });
  expect(await reset(store, { acceptDataLoss: clusterID })).toMatch(
    /^refused: expected data from cluster/,
  );
  expect(await reset(store, { acceptDataLoss: OTHER, id: 'e' })).toMatch(
    /^refused: expected data from server e/,
  );
  expect(await reset(store, { acceptDataLoss: OTHER })).toContain('data loss was accepted');
});

it('does not guess a corrupt or missing cluster ID or server ID', async () => {
  const { clusterID, reset } = await cluster('abc');
  const store = await storeOf('d', clusterID);
  store.set(IDENTITY.key, utf8('corrupt'));
  expect(await reset(store)).toMatch(/^refused: the data has no cluster ID/);
  expect(await reset(store, { acceptDataLoss: 'unknown' })).toContain('data loss was accepted');
  const unnamed = await storeOf('', clusterID);
  expect(await reset(unnamed)).toMatch(/^refused: the data has no server ID/);
  expect(await reset(unnamed, { id: 'd' })).toContain('without d');
  expect(await reset(await storeOf('', '', []))).toBeNull();
});

it.each<[string, boolean, (store: Store) => unknown]>([
  ['an intact replica', true, () => {}],
  ['a standalone Raft node', false, (store) => writeRecord(store, CLUSTER_NAME, '')],
  ['a log missing its first entry', false, (store) => store.deleteRange(1, 1)],
  ['a lost snapshot', false, (store) => writeRecord(store, NEEDED_SNAPSHOT, { index: 9, term: 1 })],
  [
    'a corrupt last entry',
    false,
    (store) => {
      const getLog = store.getLog.bind(store);
      const corruption = new RaftError('ERR_STORE_CORRUPT', 'log 2 is corrupt');
      vi.spyOn(store, 'getLog').mockImplementation((index) => {
        if (index === 2) throw corruption;
        return getLog(index);
      });
    },
  ],
])(
  'decides a leaderless reset before bootstrap completes for %s (allowed: %s)',
  async (_, isAllowed, change) => {
    const { reset } = await cluster('a');
    const store = await storeOf('d', OTHER, [TICK, TICK]);
    await change(store);
    expect(await reset(store)).toMatch(
      isAllowed ? /never finished bootstrapping/ : /^refused: no leader/,
    );
  },
);
