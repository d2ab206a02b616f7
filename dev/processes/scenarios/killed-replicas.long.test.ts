import { randomInteger, seededRandom } from '../../../internal/random.ts';
import { example, ThreeProcesses } from '../cluster/three-processes.ts';
import { compare, HTTPWriters } from './http-writers.ts';
import { numbersOf, runCheck } from './run-check.ts';

const WRITERS = 64;
/** Commands that must be applied between two kills. */
const MAX_WRITES_BETWEEN = 2000;

await runCheck('kill -9 of replicas', async () => {
  const { rounds, seed } = numbersOf({ rounds: 50, seed: Math.floor(Math.random() * 2 ** 31) + 1 });
  const random = seededRandom(seed);
  await using processes = await ThreeProcesses.start(
    example('dev/processes/e2e/replica-server.js'),
  );
  const { names } = processes;
  const writers = new HTTPWriters(processes, WRITERS);
  const writing = writers.run();
  try {
    for (let round = 1; round <= rounds; round += 1) {
      await writers.progress(randomInteger(random, 1, MAX_WRITES_BETWEEN));
      const victim = names[randomInteger(random, 0, names.length - 1)] ?? '';
      await processes.end(victim, 'SIGKILL');
      processes.start(victim);
      // It has all that was written before when it answers.
      await compare(processes, victim, writers);
      console.log(
        `round ${round} of ${rounds}: killed ${victim}; ${writers.applied.length} writes`,
      );
    }
  } finally {
    writers.end();
  }
  await writing;
  for (const name of names) await compare(processes, name, writers);
  const { applied, unknown, longestMs } = writers;
  return (
    `${rounds} rounds, ${applied.length} writes, 0 lost, 0 twice, ${unknown} without an answer, ` +
    `longest wait ${longestMs.toFixed(0)} ms, seed ${seed}`
  );
});
