import { randomInteger } from '../../../internal/random.ts';
import { faults } from '../torture/faults.ts';
import { checkRules, underLoad } from '../torture/under-load.ts';
import { nodes, numbersOf, runCheck } from './run-check.ts';

await runCheck('kill -9', async () => {
  const { rounds, seed } = numbersOf({ rounds: 50, seed: Math.floor(Math.random() * 2 ** 31) + 1 });
  const { writes, reads } = await underLoad({ specs: nodes(3), seed }, async (setup) => {
    const { cluster, clients, random } = setup;
    for (let round = 1; round <= rounds; round += 1) {
      await clients.progress(randomInteger(random, 1, 300));
      const name = random.next() < 0.75 ? 'kill -9' : 'kill -9 of all';
      await faults[name]?.(setup);
      await checkRules(cluster, clients);
      console.log(`round ${round} of ${rounds}: ${name}; ${clients.writes} writes, all there`);
    }
    return clients;
  });
  return `${rounds} rounds, ${writes} acknowledged writes, ${reads} linear reads, seed ${seed}`;
});
