import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { raftCluster, replicaCluster } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { GENEROUS_MS } from '../../../dev/fixtures/real-world.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { assertString } from '../../../internal/validators.ts';
import { type Server, ServerSuffrage } from '../../../raft/configuration.ts';
import { NetworkTransport } from '../../../transport/network/network-transport.ts';
import { newMux } from '../../../transport/stream/mux.ts';
import type { Origin, StreamConnection } from '../../../transport/stream/stream-layer.ts';
import { newTCPStreamLayer, TCPStreamLayer } from '../../../transport/stream/tcp-stream-layer.ts';
import type { StatusResponses } from '../../admin/diagnosis/status-responses.ts';
import { EMPTY_STATUS } from '../../admin/empty-status.ts';
import { encodeFrame, PROTOCOL_HEADER, PROTOCOL_VERSION } from '../../admin/protocol/frames.ts';
import { RequestServer } from '../../admin/protocol/request-server.ts';
import { dialerOver } from '../../admin/requests/admin-client.ts';
import { AdminServer } from '../../admin/requests/admin-server.ts';
import { encodeBody } from '../../admin/requests/bodies.ts';
import { type AdminRequest, createHandler } from '../../admin/requests/request.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { adminProtocol } from '../../admin/serve-admin.ts';
import { Connection } from '../connection.ts';
import { survey } from '../survey.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

const ANY_PORT = '127.0.0.1:0';
const PARTS = { clock: systemClock, logger: silentLogger };
const LIMITS = { connections: 9, incompleteBytes: 1e6, startedAtOnce: 9, pendingRequests: 9 };
/** A test request that returns the caller's name, or throws an error with the given code. */
const CHANGE: AdminRequest<string, string> = {
  kind: 200,
  name: 'change',
  permission: 'admin',
  readParams: assertString,
  readResult: assertString,
};

/** Starts one server per origin kind, each handling the CHANGE request. */
async function startServers(token: string, ...kinds: (Origin['kind'] | 'unknown')[]) {
  vi.stubEnv('QUORATE_ADMIN_TOKEN', token);
  const members: Server[] = [];
  const changed: string[] = [];
  const streams = new Set<StreamConnection>();
  for (const [index, kind] of kinds.entries()) {
    const port = await newTCPStreamLayer(ANY_PORT, null);
    const own = { id: `n${index}`, address: port.addr(), suffrage: ServerSuffrage.Voter };
    members.push(own);
    const accept = port.accept.bind(port);
    port.accept = async () => {
      const stream = await accept();
      streams.add(stream);
      return Object.assign(stream, { origin: kind === 'unknown' ? undefined : { kind } });
    };
    const change = createHandler(CHANGE, (code, { name }) => {
      changed.push(own.id);
      if (code !== '') throw Object.assign(new Error('failed'), { code });
      return name;
    });
    const status = () => ({ ...EMPTY_STATUS, ...own, members });
    const admin = new AdminServer(Object({ ...PARTS, status, dialer: dialerOver(port) }), [change]);
    const server = new RequestServer({
      ...PARTS,
      layer: newMux(port).layer(PROTOCOL_HEADER),
      limits: { ...LIMITS, pendingRequestBytes: 1e6 },
      maxRequestBytes: (kind) => admin.maxRequestBytes(kind),
      handle: (...request) => admin.handle(...request),
    });
    onTestFinished(() => server.close().then(() => admin.close()));
  }
  const at = (index: number) => members[index] ?? { id: '', address: '' };
  return { at, members, changed, streams };
}

/** Makes the `hidden` addresses reachable only from `servers`, as with port forwarding. */
function hide(hidden: readonly string[], servers: readonly string[]): void {
  const { dial } = TCPStreamLayer.prototype;
  const cause = Object.assign(new Error('no route'), { code: 'EHOSTUNREACH' });
  const spy = vi.spyOn(TCPStreamLayer.prototype, 'dial');
  spy.mockImplementation(function (this: TCPStreamLayer, address, ...rest) {
    const mayDial = servers.includes(this.addr()) || !hidden.includes(address);
    if (mayDial) return dial.call(this, address, ...rest);
    return Promise.reject(new RaftError('ERR_DIAL', 'no route', { cause }));
  });
}

function asAdminClient<T>(token: string, use: (connection: Connection) => Promise<T>): Promise<T> {
  vi.stubEnv('QUORATE_ADMIN_TOKEN', token);
  return Connection.use({}, use);
}

const summaryOf = ({ servers }: StatusResponses) =>
  servers.map(({ id, response, via }) => `${id} ${response.kind} ${via}`.trim());

describe('admin authentication', () => {
  it.each([
    ['network', '', 'secret', 'has no TLS and no token'],
    ['network', 'secret', '', "set QUORATE_ADMIN_TOKEN to the server's token"],
    ['network', 'secret', 'wrong', "does not match the server's token"],
    ['unknown', 'secret', 'secret', 'does not identify callers'],
    ['reader', 'secret', 'secret', 'a read-only certificate'],
  ] as const)(
    'rejects a change on a %s port with server token "%s" and client token "%s"',
    async (kind, serverToken, own, text) => {
      const { at, changed } = await startServers(serverToken, kind);
      await expect(asAdminClient(own, (open) => open.call(at(0), CHANGE, ''))).rejects.toThrow(
        text,
      );
      expect(changed).toEqual([]);
    },
  );

  it('authenticates automatically, including after a reconnect', async () => {
    const { at, changed, streams } = await startServers('secret', 'network');
    await asAdminClient('secret', async (open) => {
      await open.call(at(0), CHANGE, '');
      for (const stream of streams) stream.destroy();
      await expect.poll(() => open.call(at(0), CHANGE, '')).toContain('127.0.0.1');
    });
    expect([changed, streams.size]).toEqual([['n0', 'n0'], 2]);
  });
});

describe('request relaying', () => {
  async function startWithRelayOnlyServer(...kinds: Origin['kind'][]) {
    const servers = await startServers('secret', ...kinds);
    hide([servers.at(1).address], [servers.at(0).address]);
    const change = (token: string, to = servers.at(1)) =>
      asAdminClient(token, async (open) => {
        const found = await survey(open, servers.at(0).address);
        expect(summaryOf(found)).toEqual(['n0 status', 'n1 status n0']);
        return open.call(to, CHANGE, '');
      });
    return { ...servers, change };
  }

  it("reports the original caller and does not let it use the relay's token", async () => {
    const { change, changed } = await startWithRelayOnlyServer('network', 'network');
    expect(await change('secret')).toMatch(/^127\S+ via 127\S+$/);
    await expect(change('')).rejects.toMatchObject({ code: 'ERR_UNAUTHENTICATED' });
    expect(changed).toEqual(['n1']);
  });

  it.each([
    ['reader', 'member'],
    ['loopback', 'network'],
  ] as const)('does not grant a caller on a %s port permissions on a %s port', async (...kinds) => {
    const { change, changed } = await startWithRelayOnlyServer(...kinds);
    await expect(change('')).rejects.toThrow(/certificate|token/);
    expect(changed).toEqual([]);
  });

  it('rejects an address in place of a server ID', async () => {
    const { change, at } = await startWithRelayOnlyServer('loopback', 'loopback');
    const nonMember = { ...at(1), id: at(1).address };
    await expect(change('', nonMember)).rejects.toMatchObject({ code: 'ERR_UNKNOWN_PEER' });
  });

  it.each(['ERR_DIAL', 'ERR_CONNECTION_LOST'])(
    'does not relay a request after the target responded with %s',
    async (code) => {
      const { at, changed } = await startServers('', 'loopback', 'loopback');
      await asAdminClient('', async (open) => {
        await survey(open, at(0).address);
        await expect(open.call(at(1), CHANGE, code)).rejects.toMatchObject({ code });
      });
      expect(changed).toEqual(['n1']);
    },
  );
});

describe('survey', () => {
  it('distinguishes a stopped server from one without the admin API, without needing a leader', async () => {
    const cluster = await raftCluster((id) => ({ admin: id !== 'b' }));
    const { a, b, c } = cluster.addresses;
    await cluster.stop('c');
    const runSurvey = () => Connection.use({}, async (open) => summaryOf(await survey(open, a)));
    expect(await runSurvey()).toEqual(['a status', 'b raft', 'c unreachable']);
    hide([b, c], [a]);
    expect(await runSurvey()).toEqual(['a status', 'b raft a', 'c unreachable a']);
  });

  it('survives losing the first server, and does not report admin: false as unreachable', async () => {
    const cluster = await replicaCluster((id) => (id === 'b' ? { admin: false } : {}));
    await Connection.use({}, async (open) => {
      const runSurvey = async () => summaryOf(await survey(open, cluster.addresses.a)).sort();
      expect(await runSurvey()).toEqual(['a status', 'b rejected', 'c status']);
      await cluster.stop('a');
      expect(await runSurvey()).toEqual(['a unreachable', 'b rejected', 'c status']);
    });
  });

  /** Opens the port of a Raft node whose ID contains a terminal escape code. */
  async function raftNodePort(members: Server[], header?: number) {
    const stream = await newTCPStreamLayer(ANY_PORT, null);
    const config = { ...PARTS, stream, maxPool: 1, timeout: GENEROUS_MS };
    const transport = new NetworkTransport({ ...config, ...(header !== undefined && { header }) });
    onTestFinished(() => transport.close());
    const status = vi.fn(() => ({ ...EMPTY_STATUS, id: 'a\x1b[2J', members }));
    transport.share(adminProtocol(Object({ ...PARTS, status })));
    return { address: transport.localAddr(), status, stream };
  }

  it('queries other servers through a Raft node relay while one is unresponsive', async () => {
    const paused = await newTCPStreamLayer(ANY_PORT, null);
    onTestFinished(() => paused.close());
    const { at, members } = await startServers('', 'loopback');
    members.unshift({ id: 'paused', address: paused.addr(), suffrage: ServerSuffrage.Voter });
    const { address } = await raftNodePort(members);
    hide([at(0).address, at(1).address], [address]);
    const found = await Connection.use({}, (open) => survey(open, address));
    expect(found.servers.map(({ response }) => response.kind)).toEqual([
      'status',
      'unreachable',
      'status',
    ]);
  });

  it('connects with --header and strips escape codes from the server ID', async () => {
    const { address } = await raftNodePort([], 1);
    const runSurvey = (flags: object) => Connection.use(flags, (open) => survey(open, address));
    expect(summaryOf(await runSurvey({}))).toEqual(['rejected']);
    const [first] = (await runSurvey({ header: '1' })).servers;
    expect(first?.response.kind).toBe('status');
    expect(first?.id).not.toContain('\x1b');
  });

  it('serves 100 concurrent clients while applying backpressure to a stalled one', async () => {
    const member = { id: 'x'.repeat(500), address: '', suffrage: ServerSuffrage.Voter };
    const members: Server[] = Array(500).fill(member);
    const { address, status, stream } = await raftNodePort(members);
    const stalled = await stream.dial(address, GENEROUS_MS);
    onTestFinished(() => stalled.destroy());
    stalled.write(Uint8Array.of(PROTOCOL_HEADER, PROTOCOL_VERSION));
    const body = encodeBody(null);
    for (let id = 0; id < 1000; id += 1)
      stalled.write(encodeFrame({ id, kind: STATUS.kind, body }));
    await expect.poll(() => status.mock.calls.length).toBeGreaterThan(0);
    const watch = (open: Connection) => open.call({ id: '', address }, STATUS, null, GENEROUS_MS);
    const responses = await Promise.all(
      Array.from({ length: 100 }, () => Connection.use({}, watch)),
    );
    expect(responses.every((response) => response.members.length === 500)).toBe(true);
    for (let turn = 0; turn < 1000; turn += 1) await new Promise(setImmediate);
    expect(status.mock.calls.length).toBeLessThan(100 + 200);
  });
});
