import net from 'node:net';
import { join } from 'node:path';
import { pino } from 'pino';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { newLineLogger } from '../../internal/log/default-logger.ts';
import { standardError } from '../../internal/log/log-output.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { newMux } from '../../transport/stream/mux.ts';
import { newTCPStreamLayer } from '../../transport/stream/tcp-stream-layer.ts';
import { newTLSStreamLayer, type TLSOptions } from '../../transport/stream/tls-stream-layer.ts';
import { PROTOCOL_HEADER } from '../admin/protocol/frames.ts';
import { RequestClient } from '../admin/protocol/request-client.ts';
import { type ReplicatedMap, replicatedMap, startReplica } from './index.ts';
import { RequestKind } from './peers/replica-protocol.ts';

let directory = '';
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});

async function freePeers(...ids: string[]): Promise<Record<string, string>> {
  return Object.fromEntries(await Promise.all(ids.map(async (id) => [id, await freeAddress()])));
}

function start(id: string, peers: Record<string, string>, map: ReplicatedMap<string, number>) {
  const data = join(directory, id);
  return startReplica({ cluster: 'test', id, peers, data, machine: map, logger: silentLogger });
}

describe('a three-replica cluster on real disks and sockets', () => {
  it('accepts writes on any replica, reads its own writes, and survives a restart', async () => {
    const peers = await freePeers('a', 'b', 'c');
    const ids = Object.keys(peers);
    const maps = ids.map(() => replicatedMap<string, number>());
    const open = () =>
      Promise.all(ids.map((id, i) => start(id, peers, maps[i] ?? replicatedMap<string, number>())));
    let replicas = await open();
    await replicas[0]?.init(GENEROUS_MS);
    for (const [i, replica] of replicas.entries()) {
      expect(await replica.apply({ set: ['visits', i] }, GENEROUS_MS)).toBe(
        i === 0 ? undefined : i - 1,
      );
      expect(maps[i]?.get('visits')).toBe(i);
    }
    for (const [i, replica] of replicas.entries()) {
      await replica.sync(GENEROUS_MS);
      expect(maps[i]?.get('visits')).toBe(2);
      // On a busy host, an election may be in progress.
      const healthy = { id: ids[i], live: true, waitingFor: null };
      await expect.poll(() => replica.status()).toMatchObject(healthy);
    }
    await Promise.all(replicas.map((replica) => replica.close()));
    expect(await Promise.all(replicas.map(({ stopped }) => stopped))).toEqual([null, null, null]);
    replicas = await open();
    await replicas[0]?.sync(GENEROUS_MS);
    expect(maps[0]?.get('visits')).toBe(2);
    await Promise.all(replicas.map((replica) => replica.close()));
  });
});

describe('startReplica', () => {
  it('connects replicas over TLS and rejects clients without a trusted certificate', async () => {
    const peers = await freePeers('a', 'b');
    const replicaCA = await TestCA.create('replicas');
    const replicas = await Promise.all(
      Object.keys(peers).map(async (id) =>
        startReplica({
          cluster: 'test',
          id,
          peers,
          data: join(directory, id),
          machine: replicatedMap<string, number>(),
          tls: await replicaCA.member(),
          logger: silentLogger,
        }),
      ),
    );
    await replicas[0]?.init(GENEROUS_MS);
    for (const replica of replicas) await replica.apply({ set: ['secret', 1] }, GENEROUS_MS);

    const other = await TestCA.create('untrusted');
    const untrusted = { ...(await other.member()), ca: replicaCA.pem };
    for (const port of [
      await newTCPStreamLayer('127.0.0.1:0', null),
      await newTLSStreamLayer('127.0.0.1:0', null, untrusted, 'client'),
    ]) {
      const layer = newMux(port).layer(PROTOCOL_HEADER);
      const client = new RequestClient({ layer, clock: systemClock });
      const asking = client.call(peers['a'] ?? '', RequestKind.Hello, null, GENEROUS_MS);
      await expect(asking).rejects.toThrow('without a response');
      await client.close();
      await layer.close();
    }
    await Promise.all(replicas.map((replica) => replica.close()));
  });

  it('rejects a certificate that matches neither serverName nor its own address', async () => {
    const listen = await freeAddress();
    const credentials = await (await TestCA.create('replicas')).member({ names: ['raft'] });
    const startWith = (tls: TLSOptions) =>
      startReplica({
        cluster: 'test',
        id: 'a',
        peers: { a: 'localhost:7400' },
        listen,
        data: join(directory, 'a'),
        machine: replicatedMap<string, number>(),
        tls,
        logger: silentLogger,
      });
    await expect(startWith(credentials)).rejects.toMatchObject({
      code: 'ERR_INVALID_CONFIG',
      message: expect.stringContaining('expected a certificate for localhost'),
    });
    await (await startWith({ ...credentials, serverName: 'raft' })).close();
  });

  const map = replicatedMap<string, number>();

  it('lists the peer IDs if id is not among them', async () => {
    const peers = { a: '127.0.0.1:1', b: '127.0.0.1:2' };
    await expect(start('c', peers, map)).rejects.toThrow(
      'id must be one of the peers, a, b; got "c"',
    );
  });

  it('leaves nothing open when it fails', async () => {
    const peers = await freePeers('a');
    const taken = net.createServer().listen(Number(peers['a']?.split(':')[1]), '127.0.0.1');
    await new Promise((resolve) => taken.once('listening', resolve));
    await expect(start('a', peers, map)).rejects.toMatchObject({ code: 'EADDRINUSE' });
    await new Promise((resolve) => taken.close(resolve));
    const replica = await start('a', peers, map);
    await replica.close();
  });

  it("reports a state machine failure in the log and to the caller, with the caller's stack", async () => {
    const peers = await freePeers('a');
    const lines: string[] = [];
    const logger = pino({}, { write: (line) => void lines.push(line) });
    const machine = {
      apply(name: string) {
        throw new Error(`a bug in ${name}`);
      },
      snapshot: () => [],
      async restore() {},
    };
    const replica = await startReplica({
      cluster: 'test',
      id: 'a',
      peers,
      data: directory,
      machine,
      logger,
    });
    await replica.init(GENEROUS_MS);
    const callerOfApply = async () => await replica.apply('x');
    const failed = callerOfApply();
    await expect(failed).rejects.toThrow('a bug in x');
    await expect(failed).rejects.toMatchObject({ stack: expect.stringMatching('callerOfApply') });
    await replica.stopped;
    const last = lines.find((line) => line.includes('stopping this replica')) ?? '{}';
    expect(JSON.parse(last).error).toMatch(/a bug in x$/);
  });

  it('throws errors that apply returns, and rejects malformed commands', async () => {
    const peers = await freePeers('a');
    const machine = {
      apply: (name: string) => (name === 'taken' ? new Error('choose another name') : name.length),
      snapshot: () => [],
      async restore() {},
    };
    const data = join(directory, 'a');
    await using replica = await startReplica({
      cluster: 'test',
      id: 'a',
      peers,
      data,
      machine,
      logger: silentLogger,
      machines: { map },
    });
    await replica.init(GENEROUS_MS);
    expect((await replica.apply('free')).toFixed()).toBe('4');
    await expect(replica.apply('taken')).rejects.toThrow(/^choose another name$/);
    expect(await replica.machines.map.apply({ set: ['x', 1] })).toBeUndefined();
    const bad = JSON.parse('{"put":1}');
    await expect(replica.machines.map.apply(bad)).rejects.toThrow(
      /rejected the command: command has no key "put"/,
    );
  });
});

it('logs a rejected connection before the cluster has bootstrapped', async () => {
  const peers = await freePeers('a', 'b', 'c');
  const lines: string[] = [];
  const replica = await startReplica({
    cluster: 'test',
    id: 'a',
    peers,
    data: directory,
    machine: replicatedMap(),
    tls: await (await TestCA.create('replicas')).member(),
    logger: newLineLogger('test', { write: (line) => lines.push(line) }),
  });
  onTestFinished(() => replica.close(1));
  const untrusted = net.connect(Number(peers['a']?.split(':')[1]), '127.0.0.1');
  untrusted
    .on('error', () => {})
    .resume()
    .end('no handshake');
  await expect.poll(() => lines.join()).toContain('raft-net: refused connection');
});

it('skips the page checks of its data directory on request, with a warning', async () => {
  const data = await temporaryDirectory(onTestFinished);
  const write = vi.spyOn(standardError(), 'write').mockReturnValue(undefined);
  onTestFinished(() => write.mockRestore());
  const options = { cluster: 'test', id: 'a', peers: { a: await freeAddress() }, data };
  const machine = replicatedMap();
  const replica = await startReplica({
    ...options,
    machine,
    logger: silentLogger,
    skipPageChecks: true,
  });
  await replica.close();
  expect(write).toHaveBeenCalledWith(expect.stringContaining('skipping the page checks'));
});
