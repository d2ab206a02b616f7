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
import {
  bootstrapCluster,
  defaultConfig,
  newRaft,
  recoverCluster,
  silentLogger,
} from '../../index.ts';
import { ServerSuffrage } from '../../raft/configuration.ts';
import { IDENTITY, writeRecord } from '../../raft/ports/stable.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { newTCPTransport } from '../../transport/index.ts';
import { serveAdmin } from '../admin/index.ts';

const STORED_IDS = ['b', 'b\n', 'b\r\n-5f3a', ' b ', '--yes', '`echo b`', 'it\'s "b"', '[b]*'];

/** Starts a leader whose stored configuration lists a dead nonvoter under each of the IDs. */
async function leaderOfDeadServers(host: string) {
  const trans = await newTCPTransport(`${host}:0`, null, 1, 0);
  const store = newInmemStore();
  const parts = [store, store, newInmemSnapshotStore(), trans] as const;
  const config = { ...defaultConfig(), localID: 'a', logger: silentLogger };
  const self = { id: 'a', address: trans.localAddr(), suffrage: ServerSuffrage.Voter };
  const dead = [];
  for (const id of STORED_IDS)
    dead.push({ id, address: await freeAddress(), suffrage: ServerSuffrage.Nonvoter });
  await bootstrapCluster(config, ...parts, { servers: [self] });
  await writeRecord(store, IDENTITY, { clusterID: '0123456789abcdef'.repeat(2), serverID: 'a' });
  await recoverCluster(config, new ListFSM(), ...parts, { servers: [self, ...dead] });
  const raft = await newRaft(config, new ListFSM(), ...parts);
  onTestFinished(() => raft.shutdown().then(() => {}));
  serveAdmin(raft);
  await raft.leaderCh().receive();
  const ids = () =>
    raft
      .getConfiguration()
      .configuration()
      .servers.map(({ id }) => id);
  return { address: self.address, ids, clusterID: raft.clusterID() };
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

it('trims the addresses and the ID of a new server', async () => {
  const cluster = await raftCluster();
  const { a, d } = cluster.addresses;
  await cluster.start('d');
  const result = await quorate('members', 'add', `${a}\r`, 'd\r', ` ${d}\n`, '--yes');
  expect(result).toMatchObject({ code: 0, out: expect.stringContaining('done: d is a voter') });
  expect((await quorate('status', `${a}\r`)).out).toContain(d);
});
