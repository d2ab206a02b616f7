import { expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import type { Timeout } from '../../../raft/timeout.ts';
import type { Replica } from '../replica.ts';

type Call = (replica: Replica, timeout: Timeout | undefined) => PromiseLike<unknown> | undefined;

const { signal } = new AbortController();
/** Every way to omit the timeout. */
const FORMS = [undefined, {}, signal, { signal }, { signal, timeout: undefined }];
const PENDING = 'pending';
const command = { write: 1 };

/** Each row: name, calling replica, seconds until the call settles without a quorum, call. */
const CALLS: readonly (readonly [string, string, number | typeof PENDING, Call])[] = [
  ['apply', 'a', 10, (replica, timeout) => replica.apply(command, timeout)],
  [
    'machines',
    'a',
    10,
    (replica, timeout) => Object(replica.machines).more.apply(command, timeout),
  ],
  ['sync', 'a', 10, (replica, timeout) => replica.sync(timeout)],
  ['sync with timeout 0', 'a', PENDING, (replica) => replica.sync({ signal, timeout: 0 })],
  ['join', 'a', 10, (replica, timeout) => replica.join('sim:d', timeout)],
  ['leave for another replica', 'a', 10, (replica, timeout) => replica.leave('sim:b', timeout)],
  ['backup', 'a', 10, (replica, timeout) => replica.backup(timeout)],
  ['query', 'a', 10, (replica, timeout) => replica.locks.query(timeout)],
  ['ifAvailable', 'a', 10, (replica) => replica.locks.request('x', { ifAvailable: true }, String)],
  ['lock', 'a', PENDING, (replica, timeout) => replica.lock('x', timeout ? { signal } : {})],
  ['once', 'a', PENDING, (replica) => replica.once('x', String)],
  ['singleton', 'a', PENDING, (replica) => replica.singleton('x', String)],
  [
    'waitForApplied',
    'a',
    PENDING,
    (replica, timeout) => replica.raft?.waitForApplied(1000, timeout),
  ],
  ['close while holding a lock', 'b', 10, (replica, timeout) => replica.close(timeout)],
  ['leave', 'c', 10, (replica, timeout) => replica.leave(undefined, timeout)],
];

it("applies each method's documented default timeout, with or without a signal", async () => {
  const replicas = new SimulatedReplicas({
    seed: 1,
    ids: ['a', 'b', 'c'],
    machine: () => new Register(),
    machines: () => ({ more: new Register() }),
  });
  replicas.start();
  await replicas.allReady();
  const holder = replicas.get('b');
  await replicas.call(holder, async () => holder.replica?.lock('held'));
  for (const one of replicas.replicas) replicas.isolate(one);
  // The leader steps down.
  await replicas.run(2000);

  const { scheduler } = replicas;
  const startMs = scheduler.nowMs;
  const outcomes = CALLS.map(([name, id, , call]) => {
    const seconds: unknown[] = FORMS.map(() => PENDING);
    const { process, replica } = replicas.get(id);
    for (const [position, timeout] of FORMS.entries()) {
      const recordElapsed = (): void => {
        seconds[position] = Math.floor((scheduler.nowMs - startMs) / 1000);
      };
      process?.deliver(
        0,
        () => void (replica && call(replica, timeout))?.then(recordElapsed, recordElapsed),
      );
    }
    return { name, seconds };
  });
  await replicas.run(21_000);
  expect(outcomes).toEqual(CALLS.map(([name, , end]) => ({ name, seconds: FORMS.map(() => end) })));
});
