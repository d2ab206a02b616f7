import { expect, it } from 'vitest';
import { SCRIPTED_PROFILE } from '../../../dev/sim/replica/profiles.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { defaultConfig } from '../../../raft/config.ts';
import { newWorld } from '../../../testing/sim/world/world.ts';
import { REPLICA_LIMITS } from '../replica-limits.ts';

const MIB = 2 ** 20;
const WRITES = 3500;

it.each(['a', 'b'])('keeps the lock of %s while its writes wait for a snapshot', async (holder) => {
  const { trailingLogs, snapshotThreshold, snapshotInterval } = defaultConfig();
  const retention = { trailingLogs, snapshotThreshold, snapshotIntervalMs: snapshotInterval };
  const limits = { ...SCRIPTED_PROFILE.limits, logMarkBytes: 1024 };
  const profile = { ...SCRIPTED_PROFILE, ...retention, limits, diskBytes: 4 * MIB };
  let applied = 0;
  const replicas: SimulatedReplicas<ReturnType<typeof machine>> = new SimulatedReplicas({
    seed: 1,
    ids: ['a', 'b'],
    machine,
    limits: { ...REPLICA_LIMITS, inFlightCommands: 8 },
    world: newWorld({ seed: 1, profile, rules: [], traceLines: 0 }),
  });
  function machine(id: string) {
    async function* slowItems() {
      await replicas.get(id).process?.sleep(8000);
      yield 0;
    }
    const apply = () => void (id === holder && applied++);
    return { apply, snapshot: slowItems, restore() {}, immutableItems: true };
  }
  replicas.start();
  await replicas.allReady();
  const one = replicas.get(holder);
  const { replica } = one;
  if (replica === null) throw new Error(`${holder} has not started`);
  const lock = await replicas.call(one, () => replica.lock('job', { ttl: 3000 }));
  await replicas.call(one, async () => {
    for (let n = 0; n < WRITES; n += 1) replica.apply('.'.repeat(512), 0).catch(() => {});
  });
  await replicas.run(7000);
  expect(applied).toBeLessThan(WRITES);
  expect(lock.signal.reason).toBeUndefined();
  await replicas.until('the writes', () => applied === WRITES);
});
