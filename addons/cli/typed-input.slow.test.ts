/** Values as they come from files and lists, and suggested commands as a shell passes them on. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { quorate, raftCluster } from '../../dev/fixtures/admin/admin-cluster.ts';
import { needs } from '../../dev/fixtures/needs.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { ListFSM } from '../../dev/fixtures/runtime.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { bootstrapCluster, defaultConfig, newRaft, silentLogger } from '../../index.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { ServerSuffrage } from '../../raft/configuration.ts';
import { encodeConfiguration } from '../../raft/configuration-codec.ts';
import { IDENTITY, writeRecord } from '../../raft/ports/stable.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { newTCPStreamLayer, newTCPTransport } from '../../transport/index.ts';
import { serveAdmin } from '../admin/index.ts';
import { AdminClient, dialerOver } from '../admin/requests/admin-client.ts';
import { encodeBody } from '../admin/requests/bodies.ts';
import { CONFIRM_RESET } from '../admin/requests/confirm-reset.ts';

const STORED_IDS = ['b', 'b\n', 'b\r\n-5f3a', ' b ', '--yes', '`echo b`', 'it\'s "b"', '[b]*'];

/** Starts a leader whose stored configuration lists a dead nonvoter under each of the IDs. */
async function leaderOfDeadServers(host: string, localID = 'a') {
  const trans = await newTCPTransport(`${host}:0`, null, 1, 0);
  const store = newInmemStore();
  const parts = [store, store, newInmemSnapshotStore(), trans] as const;
  const config = { ...defaultConfig(), localID, logger: silentLogger };
  const self = { id: localID, address: trans.localAddr(), suffrage: ServerSuffrage.Voter };
  const dead = [];
  for (const id of STORED_IDS)
    dead.push({ id, address: await freeAddress(), suffrage: ServerSuffrage.Nonvoter });
  await bootstrapCluster(config, ...parts, { servers: [{ ...self, id: 'a' }] });
  await writeRecord(store, IDENTITY, {
    clusterID: '0123456789abcdef'.repeat(2),
    serverID: localID,
  });
  // No call accepts such IDs for new members, so the entry is stored as a Go leader would send it.
  await store.storeLog({
    ...(await store.getLog(1)),
    index: 2,
    data: encodeConfiguration({ servers: [self, ...dead] }),
  });
  const raft = await newRaft(config, new ListFSM(), ...parts);
  onTestFinished(() => raft.shutdown().then(() => {}));
  serveAdmin(raft);
  await raft.leaderCh().receive();
  const servers = () => raft.getConfiguration().configuration().servers;
  const ids = () => servers().map(({ id }) => id);
  return { address: self.address, servers, ids, clusterID: raft.clusterID() };
}

it.for(['bash', 'zsh'] as const)(
  'removes each stored ID with the command that status suggests, in %s',
  async (shell, context) => {
    needs(context, 'Unix', 'IPv6', shell);
    const { address, ids } = await leaderOfDeadServers('[::1]');
    const commands = await waitFor('advice to remove every server', async () => {
      const { out } = await quorate('status', address);
      const found = out.match(/(?<=`npx --no-install quorate )members remove [^`]+/g) ?? [];
      return found.length === STORED_IDS.length && found;
    });
    // In reverse, so that a command that removed the lookalike "b" instead would show.
    for (const command of commands.reverse()) {
      const words = execFileSync(shell, ['-c', `printf '%s\\0' ${command}`], { encoding: 'utf8' });
      const before = ids();
      const result = await quorate(...words.split('\0').slice(0, -1).toSpliced(2, 0, '--yes'));
      expect(result).toMatchObject({ code: 0, err: '' });
      expect(ids()).toEqual(before.slice(0, -1));
    }
    expect(ids()).toEqual(['a']);
  },
);

it('removes a member whose stored ID has a line break when it is reset', async () => {
  const { address, ids, clusterID } = await leaderOfDeadServers('127.0.0.1');
  const directory = await temporaryDirectory(onTestFinished);
  const store = await newWALStore({ path: join(directory, 'raft') });
  await writeRecord(store, IDENTITY, {
    clusterID,
    serverID: 'b\n',
  });
  await store.close();
  const { out } = await quorate('reset', directory, '--address', `${address}\n`);
  expect(out).toContain('has been removed');
  expect(ids()).toEqual(['a', ...STORED_IDS.filter((id) => id !== 'b\n')]);
});

it('resets a member by the ID that status shows', async () => {
  const { address, ids, clusterID } = await leaderOfDeadServers('127.0.0.1');
  const directory = await temporaryDirectory(onTestFinished);
  const store = await newWALStore({ path: join(directory, 'raft') });
  await writeRecord(store, IDENTITY, { clusterID, serverID: 'b\n' });
  await store.close();
  const { out, err } = await quorate('reset', directory, '--address', address, '--id', 'b\\n');
  expect(out + err).toContain('has been removed');
  expect(ids()).not.toContain('b\n');
});

it('confirms no reset of a running member that is named as status shows it', async () => {
  const { address, clusterID } = await leaderOfDeadServers('127.0.0.1', 'a\n');
  const layer = await newTCPStreamLayer('127.0.0.1:0', null);
  const client = new AdminClient(dialerOver(layer), systemClock, '');
  onTestFinished(() => client.close().then(() => layer.close()));
  const body = encodeBody({ clusterID, id: 'a\\n' });
  await expect(
    client.call(address, { kind: CONFIRM_RESET.kind, body, timeoutMs: 60_000 }),
  ).rejects.toThrow('fewer than a majority');
});

it.each([' b ', 'b\n'])('takes the stored ID %j in "members add" for that member', async (id) => {
  const { address, servers } = await leaderOfDeadServers('127.0.0.1');
  const listed = servers().find((one) => one.id === id)?.address ?? '';
  const result = await quorate('members', 'add', address, id, listed, '--nonvoter', '--yes');
  expect(result).toMatchObject({ code: 0, out: expect.stringContaining('is a nonvoter already') });
});

it('trims the addresses and the ID of a new server', async () => {
  const cluster = await raftCluster();
  const { a, d } = cluster.addresses;
  await cluster.start('d');
  const result = await quorate('members', 'add', `${a}\r`, 'd\r', ` ${d}\n`, '--yes');
  expect(result).toMatchObject({ code: 0, out: expect.stringContaining('done: d is a voter') });
  expect((await quorate('status', `${a}\r`)).out).toContain(d);
});
