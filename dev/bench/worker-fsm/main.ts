/**
 * Compares `newWorkerFSM` with the same FSM inline, on three processes with the default timeouts:
 * `npm run bench:worker-fsm`. `npm run bench -- --only worker` compares their throughput.
 */
import process from 'node:process';
import { runCheck } from '../../processes/command-line.ts';
import { type Placement, withCluster } from './cluster.ts';
import type { Command } from './state.ts';

const PLACEMENTS = ['inline', 'worker'] as const;
/** Long enough for any election that a slow command causes. */
const RECOVERY_MS = 3000;

function measureSlowCommand(placement: Placement, blockMs: number) {
  return withCluster({ placement }, async ({ leader, countElections }) => {
    const writing = leader.call('countFailedWrites', blockMs + RECOVERY_MS);
    await leader.call('apply', { blockMs }).catch(() => {});
    const failed = await writing;
    return { placement, blockMs, elections: await countElections(), 'writes fail': failed > 0 };
  });
}

/** Takes a snapshot of the state, adds a server, and restores the snapshot as a backup. */
function measureSnapshots(placement: Placement, state: Command) {
  return withCluster({ placement, voters: 2 }, async ({ leader, servers, countElections }) => {
    const untilApplied = async (count: number): Promise<void> => {
      const index = await leader.call('lastIndex');
      for (const server of servers.slice(0, count)) await server.call('waitForApplied', index);
    };
    let outcome = 'ok';
    try {
      await leader.call('apply', state);
      await untilApplied(2);
      for (const server of servers) await server.call('startWatching');
      await leader.call('snapshot');
      for (const { member } of servers.slice(2)) await leader.call('addVoter', member);
      await leader.call('restore');
      await untilApplied(3);
    } catch (error) {
      outcome = String(error).slice(0, 60);
    }
    const costs = await Promise.all(servers.map((server) => server.call('stopWatching')));
    return {
      placement,
      state: JSON.stringify(state),
      outcome,
      elections: await countElections(),
      'longest pause (ms)': Math.round(Math.max(...costs.map(({ pauseMs }) => pauseMs))),
      'extra MiB on each server': costs.map(({ extraMiB }) => Math.round(extraMiB)).join(' '),
    };
  });
}

await runCheck('a state machine in a worker thread', async () => {
  const slowCommands = [];
  const snapshots = [];
  for (const placement of PLACEMENTS) {
    for (const blockMs of [700, 2000, 10_000]) {
      slowCommands.push(await measureSlowCommand(placement, blockMs));
    }
    for (const state of [{ objects: 1_000_000 }, { fileBytes: 2 ** 30 }]) {
      snapshots.push(await measureSnapshots(placement, state));
    }
  }
  console.table(slowCommands);
  console.table(snapshots);
  return `Node ${process.version}`;
});
