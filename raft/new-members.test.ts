import { describe, expect, it, onTestFinished } from 'vitest';
import { TestCA } from '../dev/fixtures/certificates.ts';
import { ListFSM } from '../dev/fixtures/runtime.ts';
import {
  bootstrapCluster,
  defaultConfig,
  hasExistingState,
  newRaft,
  recoverCluster,
  silentLogger,
} from '../index.ts';
import { ZERO_TIME } from '../internal/time/timestamp.ts';
import { newInmemSnapshotStore } from '../snapshot/index.ts';
import { newInmemStore } from '../store/index.ts';
import {
  newMux,
  newNetworkTransportWithConfig,
  newTCPStreamLayer,
  newTLSStreamLayer,
  type StreamLayer,
} from '../transport/index.ts';
import { Configuration, ServerSuffrage } from './configuration.ts';
import { configurationProposal } from './core/log/configuration-entries.ts';
import { KEY_CURRENT_TERM } from './ports/stable.ts';

const FAST = { heartbeatTimeout: 20, electionTimeout: 20, leaderLeaseTimeout: 20 };
const INVALID_ADDRESS = { code: 'ERR_INVALID_ADDRESS' };
const INVALID_ID = { code: 'ERR_INVALID_CONFIGURATION', message: expect.stringContaining('trim') };
const tcp = () => newTCPStreamLayer('127.0.0.1:0', null);

async function open(localID = 'a', stream?: StreamLayer, more = {}) {
  const settings = { stream: stream ?? (await tcp()), maxPool: 1, timeout: 0, ...more };
  const trans = newNetworkTransportWithConfig(settings);
  onTestFinished(() => trans.close());
  const store = newInmemStore();
  const snaps = newInmemSnapshotStore();
  const parts = [store, store, snaps, trans] as const;
  const config = { ...defaultConfig(), ...FAST, localID, logger: silentLogger };
  const self = { id: localID, address: trans.localAddr() };
  const members = (id: string, address: string) =>
    new Configuration([self, { id, address, suffrage: ServerSuffrage.Nonvoter }]);
  return {
    self,
    members,
    snaps,
    hasState: () => hasExistingState(store, store, snaps),
    bootstrap: (given = new Configuration([self])) => bootstrapCluster(config, ...parts, given),
    recover: (given: Configuration) => recoverCluster(config, new ListFSM(), ...parts, given),
    /** Stores a configuration without any checks, as Go does. */
    async plant(given: Configuration) {
      await store.setUint64(KEY_CURRENT_TERM, 1);
      const entry = configurationProposal(given, trans, false);
      await store.storeLog({ index: 1, term: 1, ...entry, appendedAt: ZERO_TIME });
    },
    async start(id = localID) {
      const raft = await newRaft({ ...config, localID: id }, new ListFSM(), ...parts);
      onTestFinished(() => raft.shutdown().then(() => {}));
      return raft;
    },
  };
}

describe('a new address', () => {
  it.each([
    'https://localhost:1',
    'localhost:1 ',
    ' localhost:1',
    'localhost\n:1',
    'localhost',
    'localhost:0',
    'localhost:65536',
    '::1:1',
    'localhost,localhost:1',
    '$HOST:1',
    ':1',
    '0.0.0.0:1',
    '0:1',
    '[::]:1',
    '[::ffff:0:0]:1',
  ])('is rejected by every call, before any write, if it is %j', async (address) => {
    const server = await open();
    const members = server.members('b', address);
    await expect(server.bootstrap(members)).rejects.toMatchObject(INVALID_ADDRESS);
    const raft = await server.start();
    await expect(raft.bootstrapCluster(members)).rejects.toMatchObject(INVALID_ADDRESS);
    expect(await server.hasState()).toBe(false);

    await raft.bootstrapCluster({ servers: [server.self] });
    await raft.leaderCh().receive();
    await expect(raft.addVoter('b', address)).rejects.toMatchObject(INVALID_ADDRESS);
    const addition = raft.addNonvoter('b', address, 0, { unchecked: true });
    await expect(addition).rejects.toMatchObject(INVALID_ADDRESS);
    await raft.shutdown();
    await expect(server.recover(members)).rejects.toMatchObject(INVALID_ADDRESS);
    expect(await server.snaps.list()).toEqual([]);
  });

  it.each<[string, () => Promise<StreamLayer>]>([
    ['a shared port', async () => newMux(await tcp()).layer(9)],
    [
      'TLS',
      async () => newTLSStreamLayer('127.0.0.1:0', null, await (await TestCA.create('x')).member()),
    ],
  ])('is checked over %s', async (_, newStream) => {
    const server = await open('a', await newStream());
    await expect(server.bootstrap(server.members('b', 'b'))).rejects.toMatchObject(INVALID_ADDRESS);
  });

  it.each([
    '[::1]:1',
    '[fe80::1%eth0]:1',
    'app_db_1:65535',
    'b.example.:1',
    'bücher.example:1',
    '10.0.0.0:1',
  ])('may be %s', async (address) => {
    const server = await open();
    await server.bootstrap(server.members('b', address));
    expect(await server.hasState()).toBe(true);
  });

  it('may be anything with an address provider or a custom stream layer', async () => {
    const inner = await tcp();
    const custom: StreamLayer = {
      accept: () => inner.accept(),
      addr: () => inner.addr(),
      close: () => inner.close(),
      dial: () => Promise.reject(new Error('unused')),
    };
    const serverAddressProvider = { serverAddr: () => '127.0.0.1:1' };
    for (const server of [
      await open('a', custom),
      await open('a', undefined, { serverAddressProvider }),
    ]) {
      await server.bootstrap(server.members('b', '/run/b.sock'));
      await server.recover(server.members('b', 'https://b'));
      expect(await server.snaps.list()).toHaveLength(1);
    }
  });

  it('is trimmed if it is the address of this server', async () => {
    const { self } = await open('a', await newTCPStreamLayer('127.0.0.1:0\n', ' localhost:1\r\n'));
    expect(self.address).toBe('localhost:1');
  });
});

describe('a new ID', () => {
  it.each(['b\n', ' b', 'b ', 'b\u200b'])('is rejected by every call if it is %j', async (id) => {
    await expect((await open(id)).start()).rejects.toMatchObject(INVALID_ID);
    const server = await open();
    const members = server.members(id, '127.0.0.1:1');
    await expect(server.bootstrap(members)).rejects.toMatchObject(INVALID_ID);
    const raft = await server.start();
    await expect(raft.bootstrapCluster(members)).rejects.toMatchObject(INVALID_ID);
    await expect(raft.addVoter(id, '127.0.0.1:1')).rejects.toMatchObject(INVALID_ID);
    await expect(raft.addNonvoter(id, '127.0.0.1:1')).rejects.toMatchObject(INVALID_ID);
    expect(await server.hasState()).toBe(false);

    await raft.bootstrapCluster({ servers: [server.self] });
    await raft.shutdown();
    await expect(server.recover(members)).rejects.toMatchObject(INVALID_ID);
    expect(await server.snaps.list()).toEqual([]);
  });

  it("is rejected if it only looks like this server's stored ID", async () => {
    const server = await open();
    await server.bootstrap();
    const lookalike = new Configuration([{ ...server.self, id: 'a ' }]);
    await expect(server.recover(lookalike)).rejects.toMatchObject(INVALID_ID);
    await expect(server.start('a\n')).rejects.toMatchObject(INVALID_ID);
  });

  it.each(['node 1', 'zürich/東京', '--id', '`id`'])('may be %s', async (id) => {
    const server = await open(id);
    await server.bootstrap();
    expect(await (await server.start()).leaderCh().receive()).toMatchObject({ value: true });
  });
});

describe('a stored configuration that would be rejected today', () => {
  it('starts, and lets a member be updated and removed', async () => {
    const server = await open('a\n');
    await server.plant(server.members('b\n', 'no port'));
    const raft = await server.start();
    await raft.leaderCh().receive();
    await raft.addNonvoter('b\n', 'no port', 0, { unchecked: true });
    await raft.addNonvoter('b\n', '127.0.0.1:1', 0, { unchecked: true });
    await raft.removeServer('b\n');
    expect(raft.getConfiguration().configuration().servers).toMatchObject([{ id: 'a\n' }]);
  });

  it('fails a bootstrap with ErrCantBootstrap after the member was removed', async () => {
    const server = await open();
    const members = server.members('b\n', 'no port');
    await server.plant(members);
    const raft = await server.start();
    await raft.leaderCh().receive();
    await raft.removeServer('b\n');
    await expect(raft.bootstrapCluster(members)).rejects.toMatchObject({
      code: 'ERR_CANT_BOOTSTRAP',
    });
  });

  it('is recovered under its IDs', async () => {
    const server = await open('a\n');
    const members = server.members('b\n', '127.0.0.1:1');
    await server.plant(members);
    await server.recover(members);
    expect(await (await server.start()).leaderCh().receive()).toMatchObject({ value: true });
  });
});
