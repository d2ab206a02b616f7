import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { standardError } from '../../internal/log/log-output.ts';
import type { LogLevel } from '../../internal/log/logger.ts';
import { replicatedMap, startReplica } from './index.ts';
import { GossipDiscovery } from './membership/discovery.ts';

const TIMEOUTS = { heartbeatTimeout: 20, electionTimeout: 20, leaderLeaseTimeout: 20 };

async function setUp(logLevel: LogLevel) {
  const write = vi.spyOn(standardError(), 'write').mockReturnValue(undefined);
  onTestFinished(() => void vi.restoreAllMocks());
  const data = await temporaryDirectory(onTestFinished);
  const config = { ...TIMEOUTS, logLevel };
  const options = { cluster: 'test', id: 'a', data, machine: replicatedMap(), config };
  return { options, log: () => write.mock.calls.join('') };
}

it.each(['OFF', 'INFO'] as const)('applies logLevel %s to the replica', async (level) => {
  const { options, log } = await setUp(level);
  const replica = await startReplica({ ...options, peers: { a: await freeAddress() } });
  await replica.init();
  await expect.poll(() => replica.ready).toBe(true);
  await replica.close();
  expect(log()).toMatch(level === 'OFF' ? /^$/ : /\[INFO\] {2}replica: /);
});

it('applies logLevel to gossip', async () => {
  const { options, log } = await setUp('ERROR');
  vi.spyOn(GossipDiscovery, 'open').mockImplementation(async (_id, _address, { logger }) => {
    logger?.warn({}, 'hidden');
    logger?.error({}, 'shown');
    throw new Error('stopped');
  });
  const discover = { bind: '127.0.0.1:0' };
  const starting = startReplica({ ...options, address: await freeAddress(), discover });
  await expect(starting).rejects.toThrow('stopped');
  expect(log()).toMatch(/^\S+ \[ERROR\] memberlist: shown\n$/);
});

it.each(['OFF', 'WARN'] as const)('applies logLevel %s to the snapshot store', async (level) => {
  const { options, log } = await setUp(level);
  // The snapshot store warns about this directory before the Raft node starts.
  await mkdir(join(options.data, 'snapshots', '1-2-3'), { recursive: true });
  const replica = await startReplica({ ...options, peers: { a: await freeAddress() } });
  await replica.close();
  expect(log()).toMatch(level === 'OFF' ? /^$/ : /snapshot: .*1-2-3/);
});
