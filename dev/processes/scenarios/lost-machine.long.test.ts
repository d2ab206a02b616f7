import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { example, HTTPService } from '../cluster/http-service.ts';
import { buildFirst } from '../cluster/program.ts';
import { waitFor } from '../cluster/wait.ts';
import { compare, HTTPWriters } from '../cluster/writers.ts';

const PROGRAM = 'dev/processes/peer/replica-server.js';
const WRITERS = 8;
const PAUSE_MS = 50;
/** Commands that are applied before the machine is lost, and after another one has its place. */
const SOME = 200;
/** Gossip and the leader must be without contact to a replica for a minute before it is removed. */
const REPLACED_MS = 150_000;

beforeAll(buildFirst);

it('a fresh machine takes the place of a lost one, under writes', async () => {
  await using replicas = await HTTPService.start(example(PROGRAM, 'found'));
  const writers = new HTTPWriters(replicas, WRITERS, PAUSE_MS);
  const writing = writers.run();
  try {
    await writers.progress(SOME);
    await replicas.end('c', 'SIGKILL');
    await rm(join(replicas.directory, 'c'), { recursive: true });
    await replicas.add('d', example(PROGRAM, 'join'));
    const isReplaced = async () => (await replicas.ask('d', '/voters')) === 'a b d';
    await waitFor('d to vote in place of c', isReplaced, REPLACED_MS);
    await writers.progress(SOME);
  } finally {
    writers.end();
  }
  await writing;
  for (const name of ['a', 'b', 'd']) await compare(replicas, name, writers);
  expect(writers.applied.length).toBeGreaterThan(2 * SOME);
});
