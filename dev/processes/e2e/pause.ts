import { waitFor } from '../cluster/wait.ts';
import { pause } from '../torture/faults.ts';
import type { Setup } from '../torture/setup.ts';
import { underLoad } from '../torture/under-load.ts';
import { check, nodes, numbersOf, runCheck } from './run-check.ts';

/** A client waits 2 s each time that it chooses the paused node, so it needs several chances. */
const PAUSE_MS = 9000;
/** What the others answer while the leader is paused. */
const ANSWERS_MEANWHILE = 20;

async function pauseLeader(setup: Setup, round: number): Promise<void> {
  const { cluster, clients } = setup;
  const id = await cluster.leader();
  const { term } = await cluster.ask(id, 'state');
  const startMs = performance.now();
  const paused = pause(setup, id, PAUSE_MS);
  await clients.progress(ANSWERS_MEANWHILE);
  const tookMs = performance.now() - startMs;
  const late = await paused;
  check(tookMs < PAUSE_MS, 'the others did not go on while the leader was paused');
  await waitFor(`${id} to follow`, async () => {
    const { state, term: newTerm } = await cluster.ask(id, 'state');
    return state === 'Follower' && Number(newTerm) > Number(term);
  });
  console.log(
    `round ${round}: ${id} was paused for ${PAUSE_MS} ms; the others gave ${ANSWERS_MEANWHILE} ` +
      `answers in ${tookMs.toFixed(0)} ms; ${late}; it follows again`,
  );
}

await runCheck('SIGSTOP of the leader', async () => {
  const { rounds, seed } = numbersOf({ rounds: 3, seed: 1 });
  const { writes, reads } = await underLoad({ specs: nodes(3), seed }, async (setup) => {
    for (let round = 1; round <= rounds; round += 1) await pauseLeader(setup, round);
    return setup.clients;
  });
  return `${rounds} rounds, ${writes} acknowledged writes, ${reads} linear reads, none stale`;
});
