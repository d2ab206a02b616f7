import { beforeAll, it } from 'vitest';
import { randomInteger, seededRandom } from '../../../internal/random.ts';
import { SEED } from '../../fixtures/tier.ts';
import { example, HTTPService } from '../cluster/http-service.ts';
import { buildFirst } from '../cluster/program.ts';
import { compare, HTTPWriters } from '../cluster/writers.ts';

const KILLS = 10;
const WRITERS = 64;
const MAX_WRITES_BETWEEN_KILLS = 2000;

beforeAll(buildFirst);

it('replicas that are killed under writes lose no command, and apply none twice', async () => {
  const random = seededRandom(SEED);
  await using service = await HTTPService.start(example('dev/processes/peer/replica-server.js'));
  const { names } = service;
  const writers = new HTTPWriters(service, WRITERS);
  const writing = writers.run();
  try {
    for (let kill = 0; kill < KILLS; kill += 1) {
      await writers.progress(randomInteger(random, 1, MAX_WRITES_BETWEEN_KILLS));
      const victim = names[randomInteger(random, 0, names.length - 1)] ?? '';
      await service.end(victim, 'SIGKILL');
      service.start(victim);
      // It has all that was written before when it answers.
      await compare(service, victim, writers);
    }
  } finally {
    writers.end();
  }
  await writing;
  for (const name of names) await compare(service, name, writers);
});
