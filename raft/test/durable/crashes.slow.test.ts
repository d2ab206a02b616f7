import { describe, expect, it } from 'vitest';
import {
  type Server,
  type ServerOptions,
  type Servers,
  startServers,
} from '../../../dev/fixtures/durable/servers.ts';

type Role = 'leader' | 'follower';
type Started = Awaited<ReturnType<typeof startServers>>;

interface Scenario {
  readonly victim: Role;
  /** How many unsynced transactions survive the crash. */
  readonly kept: number;
  readonly options?: ServerOptions;
  readonly prepare?: (started: Started) => Promise<void>;
  readonly act: (started: Started) => Promise<void>;
  /** Runs after the restart. */
  readonly afterRestart?: (servers: Servers) => Promise<void>;
  readonly check?: (items: readonly string[], servers: Servers, hasSucceeded: boolean) => void;
}

const ALL = Number.POSITIVE_INFINITY;
const ROLES: readonly Role[] = ['leader', 'follower'];

/** Unacknowledged commands may be missing, but no command may be applied twice. */
function expectNoLossOrDuplicates(items: readonly string[], { acknowledged }: Servers): void {
  expect(items).toEqual([...new Set(items)]);
  expect(items.filter((item) => acknowledged.includes(item))).toEqual(acknowledged);
}

/** Runs a scenario repeatedly, crashing the victim one step later each time. Returns the steps. */
async function crashAtEachStep(scenario: Scenario): Promise<string[]> {
  const { kept, check = expectNoLossOrDuplicates } = scenario;
  const steps: string[] = [];
  for (;;) {
    const started = await startServers(3, scenario.options);
    const { servers } = started;
    const victim: Server = started[scenario.victim];
    await scenario.prepare?.(started);
    const known = steps.length;
    let passed = 0;
    victim.onStep = (step) => {
      passed += 1;
      if (passed !== known + 1) return;
      steps.push(step);
      victim.crash(kept);
    };
    const hasSucceeded = await scenario.act(started).then(
      () => true,
      () => false,
    );
    await servers.time.pass(100);
    if (steps.length === known) {
      expect(hasSucceeded).toBe(true);
      return steps;
    }
    try {
      await victim.restart();
      await servers.time.pass(300);
      await scenario.afterRestart?.(servers);
      check(await servers.settle(), servers, hasSucceeded);
    } catch (cause) {
      throw new Error(`after a crash at "${steps.join('", "')}"`, { cause });
    }
    await servers.cluster.close();
  }
}

async function reconnect({ servers, follower }: Started): Promise<void> {
  servers.cluster.connect();
  await servers.time.until(() => follower.hasCrashed || follower.count('swap') > 0);
}

/** As with an in-memory FSM, a leader whose restore never replicated needs a second restore. */
async function restoreAgainIfAdvised(servers: Servers): Promise<void> {
  for (const { items } of servers.all) expect(['x,y', 'c1,c2']).toContain(items.join());
  const lines = servers.all.flatMap(({ node }) => node.lines);
  if (!lines.some((line) => line.includes('restore again'))) return;
  await servers.restore(await servers.leader(), ['x', 'y']);
}

const leaveBehind = ({ servers, leader, follower }: Started) =>
  servers.leaveBehind(leader, follower);

describe.each([
  ['power loss', 0],
  ['a killed process', ALL],
])('%s', (_, kept) => {
  it.each(ROLES)(
    'neither loses nor duplicates commands while a %s applies them',
    async (victim) => {
      const act = ({ servers, leader }: Started) => servers.write(leader, 2);
      const steps = await crashAtEachStep({ victim, kept, act });
      expect(steps).toEqual(expect.arrayContaining(['before applyBatch', 'after applyBatch']));
    },
  );

  it.each(ROLES)(
    'loses nothing while a %s syncs, checkpoints and compacts, in that order',
    async (victim) => {
      const act = (started: Started) => started.servers.checkpoint(started[victim]);
      const steps = await crashAtEachStep({ victim, kept, act });
      expect(steps.join()).toMatch(/after sync.*before close,after close.*write delete/);
    },
  );

  describe.each([true, false])('during snapshot installation; readable sink: %s', (isReadable) => {
    const options = { isReadable };

    it('leaves the leader’s snapshot installed fully or not at all', async () => {
      const scenario = { kept, options, prepare: leaveBehind, act: reconnect };
      const steps = await crashAtEachStep({ victim: 'follower', ...scenario });
      const stored = isReadable ? 'after stage.*after close' : 'after close.*after stage';
      expect(steps.join()).toMatch(new RegExp(`${stored}.*after swap.*after sync.*after close`));
    });

    it.each(ROLES)('leaves a backup restored fully or not at all on a %s', async (victim) => {
      const steps = await crashAtEachStep({
        victim,
        kept,
        options,
        act: ({ servers, leader }) => servers.restore(leader, ['x', 'y']),
        afterRestart: restoreAgainIfAdvised,
        check(items, _servers, hasSucceeded) {
          const restored = ['x', 'y', 'c3'];
          const old = ['c1', 'c2', 'c3'];
          expect(hasSucceeded ? [restored] : [restored, old]).toContainEqual(items);
        },
      });
      expect(steps).toEqual(expect.arrayContaining(['before stage', 'after swap', 'after sync']));
    });
  });

  it('loses nothing while startup retries an interrupted swap', async () => {
    const steps = await crashAtEachStep({
      victim: 'follower',
      kept,
      async prepare(started) {
        await leaveBehind(started);
        started.follower.at('before swap', () => started.follower.crash(kept));
        await reconnect(started);
        await started.follower.stop();
      },
      act: ({ follower }) => follower.restart(),
    });
    expect(steps.join()).toMatch(/after stage.*after swap.*after sync.*after close/);
  });
});
