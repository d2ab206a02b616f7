import { PrometheusExporter, PrometheusSerializer } from '@opentelemetry/exporter-prometheus';
import { MeterProvider } from '@opentelemetry/sdk-metrics';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CapturingLogger } from '../../../dev/fixtures/observer/capturing-logger.ts';
import { ListFSM } from '../../../dev/fixtures/runtime.ts';
import { Configuration, defaultConfig, newRaft, seededRandom } from '../../../index.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { RequestVoteRequest } from '../../../raft/ports/messages.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { newInmemStore } from '../../../store/inmem-store.ts';
import { VirtualClock } from '../../../testing/kit/virtual-clock.ts';
import { newInmemTransport } from '../../../transport/inmem-transport.ts';
import { DISKLESS_WORKER_PREFIX } from '../diskless-workers.ts';
import { serveAdmin } from '../serve-admin.ts';

/** A clock that can jump forward, simulating a blocked process. */
class JumpingClock extends VirtualClock {
  aheadMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.aheadMs;
  }
}

/**
 * Starts three nodes with default timeouts and a shared meter, and runs them for 15 virtual
 * seconds.
 *
 * @param absent additional voters that never start
 */
async function startCluster(absent: readonly string[] = [], hasAdmin = true) {
  const clock = new JumpingClock();
  const reader = new PrometheusExporter({ preventServerStart: true, withoutScopeInfo: true });
  const meter = new MeterProvider({ readers: [reader] }).getMeter('test');
  const servers = ['a', 'b', 'c', ...absent].map((id) => ({ id, address: id }));
  const start = async (id: string) => {
    const log = new CapturingLogger();
    const store = newInmemStore();
    const [, trans] = newInmemTransport(id, { clock });
    const own = { localID: id, logger: log, clock, meter, random: seededRandom(id.charCodeAt(0)) };
    const config = { ...defaultConfig(), ...own };
    const fsm = new ListFSM();
    const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), trans);
    if (hasAdmin) serveAdmin(raft);
    log.lines.length = 0; // Discard the warning that the CLI cannot reach this node.
    onTestFinished(() => raft.shutdown({ transferLeadership: false }));
    return { id, raft, fsm, log, trans };
  };
  const nodes = await Promise.all(['a', 'b', 'c'].map(start));
  const connect = (...ids: string[]): void => {
    for (const from of nodes) {
      for (const to of nodes) {
        if (ids.includes(from.id) && ids.includes(to.id)) from.trans.connect(to.id, to.trans);
        else from.trans.disconnect(to.id);
      }
    }
  };
  connect('a', 'b', 'c');
  await nodes[0]?.raft.bootstrapCluster(new Configuration(servers));
  await clock.sleep(15_000);
  const leader = nodes.find(({ raft }) => raft.status().role === 'Leader');
  const [follower, other] = nodes.filter((node) => node !== leader);
  if (!leader || !follower || !other) throw new Error('expected a leader and two followers');
  const scrapeText = async (): Promise<string> =>
    new PrometheusSerializer().serialize((await reader.collect()).resourceMetrics);
  /** Returns a gauge's values, keyed by server and peer ID. */
  const scrape = async (name: string): Promise<Record<string, number>> => {
    const text = await scrapeText();
    const series = `^${name}\\{server_id="(\\w)"(?:,peer_id="(\\w)")?.*\\} (.*)$`;
    const found = [...text.matchAll(new RegExp(series, 'gm'))];
    return Object.fromEntries(found.map(([, id, peer = '', value]) => [id + peer, Number(value)]));
  };
  return { clock, nodes, leader, follower, other, connect, scrape, scrapeText };
}

/** Drains a log and returns the lines at INFO or above. */
function drainLog(log: CapturingLogger): string[] {
  const lines = log.lines.splice(0).filter(({ level }) => level !== 'debug' && level !== 'trace');
  return lines.map(({ level, message }) => `${level} ${message}`);
}

describe('state-change logging', () => {
  it('logs the leader and no warnings on first startup', async () => {
    const { nodes, leader } = await startCluster();
    for (const { log } of nodes) {
      const lines = drainLog(log).filter((line) => /^(warn|error)|is the leader/.test(line));
      expect(lines).toEqual([`info ${leader.id} is the leader`]);
    }
  });

  it.each([true, false])(
    'rate-limits log lines for rejected requests from any sender (admin: %s)',
    async (has) => {
      const { leader, follower } = await startCluster([], has);
      drainLog(leader.log);
      for (let i = 0; i < 300; i += 1) {
        const addr = utf8(`non-member ${i}`);
        const id = i < 150 ? addr : utf8(follower.id);
        const rpcHeader = { protocolVersion: 3, id, addr };
        const request = new RequestVoteRequest({ rpcHeader, term: 1 });
        await follower.trans.requestVote(leader.id, leader.id, request);
      }
      expect(
        leader.log.of('rejecting vote request since node is not in configuration'),
      ).toHaveLength(20);
      expect(leader.log.of('rejecting vote request since we have a leader').length).toBeLessThan(
        102,
      );
    },
  );

  it('logs an unreachable follower once, counts suppressed failures, and logs its return', async () => {
    const { clock, leader, follower, other, connect } = await startCluster();
    drainLog(leader.log);
    connect(leader.id, other.id);
    await clock.sleep(20_000);
    const lines = drainLog(leader.log);
    expect(
      lines.filter((line) => line.startsWith(`warn no contact with ${follower.id} (`)),
    ).toHaveLength(1);
    expect(lines.join()).not.toContain('[object');
    expect(lines.length).toBeLessThanOrEqual(6);
    await clock.sleep(45_000);
    const [again, ...more] = leader.log.of('failed to heartbeat to');
    expect([Number(again?.fields['suppressed']) > 50, more]).toEqual([true, []]);
    connect('a', 'b', 'c');
    await clock.sleep(2000);
    const back = drainLog(leader.log).filter((line) => line.includes('is back'));
    expect(back).toEqual([expect.stringMatching(`^info ${follower.id} is back after 6[56] s$`)]);
  });

  it('reports only its own state while the other servers have a leader', async () => {
    const { clock, leader, follower, other, connect } = await startCluster();
    drainLog(leader.log);
    connect(follower.id, other.id);
    await clock.sleep(20_000);
    const lines = drainLog(leader.log);
    expect(follower.raft.leader()).not.toBe('');
    expect(lines.filter((line) => line.includes('writes'))).toEqual([
      expect.stringMatching(/^error this server has had no known leader for .*quorate status/),
    ]);
    expect(lines.length).toBeLessThanOrEqual(22);
    connect('a', 'b', 'c');
    await clock.sleep(10_000);
    expect(drainLog(leader.log).filter((line) => /leader again|is the leader/.test(line))).toEqual([
      expect.stringMatching(/^info . is the leader$/),
      expect.stringMatching(/^info this server has a leader again after 2\d s$/),
    ]);
  });

  it('reports a blocked event loop without reporting followers as down', async () => {
    const { clock, leader } = await startCluster();
    drainLog(leader.log);
    clock.aheadMs = 3000;
    await clock.sleep(1000);
    expect(drainLog(leader.log).filter((line) => /blocked|no contact/.test(line))).toEqual([
      'warn the event loop was blocked for at least 3.0 s',
    ]);
  });

  it('leaves a stall to the warning that names the state machine', async () => {
    const { clock, leader } = await startCluster();
    drainLog(leader.log);
    leader.fsm.onApply = () => {
      clock.aheadMs += 3000;
    };
    await leader.raft.apply(Uint8Array.of(1), 0);
    await clock.sleep(1000);
    clock.aheadMs += 2000;
    await clock.sleep(1000);
    expect(drainLog(leader.log).filter((line) => /blocked/.test(line))).toEqual([
      expect.stringContaining('the event loop was blocked by the state machine'),
      'warn the event loop was blocked for at least 2.0 s',
    ]);
  });

  it('logs that a backup was restored', async () => {
    const { leader } = await startCluster();
    await leader.raft.apply(Uint8Array.of(1), 0);
    const snapshot = leader.raft.snapshot();
    await snapshot;
    const { meta, reader } = await snapshot.open();
    await leader.raft.restore(meta, reader, 0);
    expect(drainLog(leader.log).filter((line) => line.includes('restored a backup'))).toHaveLength(
      1,
    );
  });
});

describe('gauges', () => {
  it('report a failed follower, and stop reporting leader values after leadership is lost', async () => {
    const { clock, leader, follower, other, connect, scrape } = await startCluster();
    const toDown = leader.id + follower.id;
    const toOther = leader.id + other.id;
    expect(await scrape('raft_failure_tolerance')).toEqual({ [leader.id]: 1 });
    connect(leader.id, other.id);
    await leader.raft.apply(Uint8Array.of(1), 0);
    await clock.sleep(5000);
    expect(await scrape('raft_failure_tolerance')).toEqual({ [leader.id]: 0 });
    expect(await scrape('raft_follower_lag_entries')).toEqual({ [toDown]: 1, [toOther]: 0 });
    connect();
    await clock.sleep(5000);
    expect(await scrape('raft_has_leader')).toEqual({ a: 0, b: 0, c: 0 });
    expect(await scrape('raft_failure_tolerance')).toEqual({ [leader.id]: Number.NaN });
  });

  it('report a stopped node without reading its status again', async () => {
    const { clock, leader, scrape } = await startCluster();
    await leader.raft.shutdown({ transferLeadership: false });
    await leader.raft.stopped;
    leader.raft.status = () => expect.unreachable();
    await clock.sleep(10_000);
    expect(await scrape('raft_running')).toEqual({ a: 1, b: 1, c: 1, [leader.id]: 0 });
    expect(await scrape('raft_leader_changes')).toEqual({ a: 2, b: 2, c: 2, [leader.id]: 1 });
  });

  it('omit diskless workers, whose replication metrics share one label', async () => {
    const { clock, leader, scrape, scrapeText } = await startCluster();
    const id = `${DISKLESS_WORKER_PREFIX}1`;
    const worker = newInmemTransport(id, { clock })[1];
    const store = newInmemStore();
    const config = { ...defaultConfig(), localID: id, clock };
    const own = { ...config, logger: new CapturingLogger() };
    const raft = await newRaft(own, new ListFSM(), store, store, newInmemSnapshotStore(), worker);
    onTestFinished(() => raft.shutdown());
    leader.trans.connect(id, worker);
    await Promise.all([leader.raft.addNonvoter(id, id, 0, 0), clock.sleep(1000)]);
    expect(Object.keys(await scrape('raft_follower_lag_entries'))).toHaveLength(2);
    expect(await scrapeText()).toContain('peer_id="workers"');
    expect(await scrapeText()).not.toContain(DISKLESS_WORKER_PREFIX);
  });
});
