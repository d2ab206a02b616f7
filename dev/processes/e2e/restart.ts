import { catchUp, restart } from '../torture/setup.ts';
import { underLoad } from '../torture/under-load.ts';
import { check, nodes, numbersOf, runCheck } from './run-check.ts';

/** So long that an election cannot be missed, on a slow machine either. */
const TIMEOUT_MS = 4000;
const PATIENT = {
  heartbeatTimeout: TIMEOUT_MS,
  electionTimeout: TIMEOUT_MS,
  leaderLeaseTimeout: TIMEOUT_MS,
};

await runCheck('SIGTERM of the leader', async () => {
  const { rounds } = numbersOf({ rounds: 10 });
  const waits: number[] = [];
  const specs = nodes(3).map((spec) => ({ ...spec, config: PATIENT }));
  await underLoad({ specs, seed: 1 }, async (setup) => {
    const { cluster, clients } = setup;
    for (let round = 1; round <= rounds; round += 1) {
      await clients.progress(200);
      const id = await cluster.leader();
      const peer = cluster.peer(id);
      clients.longestPauseMs = 0;
      peer.signal('SIGTERM');
      const code = await peer.ended;
      check(code === 0, `expected ${id} to end with code 0, got ${code}`);
      await clients.progress(200);
      const waitMs = Math.round(clients.longestPauseMs);
      console.log(`round ${round} of ${rounds}: ${id} ended; clients waited ${waitMs} ms at most`);
      check(waitMs < TIMEOUT_MS, 'the cluster needed an election');
      waits.push(waitMs);
      await restart(setup, id);
      await catchUp(cluster, id);
    }
  });
  return `${rounds} rounds, the longest wait of a client was ${Math.max(...waits)} ms`;
});
