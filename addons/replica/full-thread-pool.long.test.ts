import { pbkdf2, pbkdf2Sync } from 'node:crypto';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';
import { freeAddress } from '../../dev/processes/cluster/ports.ts';
import { poolThreads } from '../../internal/thread-pool.ts';
import { replicatedMap, startReplica } from './index.ts';

const DISK_TIMEOUT_MS = 1000;
const CALLS = 300;

/**
 * Returns an iteration count that makes the calls last three disk timeouts at one CPU per thread.
 */
function iterations(): number {
  const sample = 100_000;
  const before = process.cpuUsage();
  pbkdf2Sync('password', 'salt', sample, 32, 'sha256');
  const sampleMs = process.cpuUsage(before).user / 1000;
  return Math.ceil((sample / sampleMs) * ((3 * DISK_TIMEOUT_MS * poolThreads()) / CALLS));
}

it('survives 300 concurrent pbkdf2 calls and warns about the saturated thread pool', async () => {
  const data = await temporaryDirectory(onTestFinished);
  const log = new CapturingLogger();
  const replica = await startReplica({
    cluster: 'test',
    id: 'a',
    peers: { a: await freeAddress() },
    data,
    machine: replicatedMap<string, number>(),
    logger: log,
    config: { diskTimeout: DISK_TIMEOUT_MS },
  });
  onTestFinished(() => replica.close());
  await replica.init();
  await replica.apply({ set: ['before', 1] });
  const count = iterations();
  const hash = () => promisify(pbkdf2)('password', 'salt', count, 32, 'sha256');
  const hashes = Array.from({ length: CALLS }, hash);
  await replica.apply({ set: ['during', 1] }, 0);
  await Promise.all(hashes);
  await replica.apply({ set: ['after', 1] });
  expect(JSON.stringify(log.lines)).toContain('UV_THREADPOOL_SIZE');
});
