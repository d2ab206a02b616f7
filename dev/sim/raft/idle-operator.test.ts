import { expect, it } from 'vitest';
import { seededRandom } from '../../../internal/random.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../../raft/ports/messages.ts';
import { drawProfile } from '../../../testing/sim/world/profile.ts';
import { newRaftCluster } from '../../../testing/sim/world/raft-program.ts';
import { newWorld } from '../../../testing/sim/world/world.ts';
import { IdleOperator } from './idle-operator.ts';
import { OlderReleases } from './older-releases.ts';
import { ObservedVoters } from './operator/observed-voters.ts';
import { Recoveries } from './operator/recoveries.ts';
import { Replacements } from './operator/replacements.ts';

/**
 * Counts the operator's attempts to add a server to a cluster that never starts. After each
 * attempt, the server replies to an AppendEntries whose previous entry is the next of `indexes`.
 */
async function countAttempts(indexes: readonly number[], success = false): Promise<number> {
  const profile = drawProfile(seededRandom(1), { nodes: 1, spares: 0 });
  const world = newWorld({ seed: 1, profile, rules: [], traceLines: 0 });
  const cluster = newRaftCluster(world);
  let attempts = 0;
  const sleep = async (): Promise<void> => {
    const prevLogEntry = indexes[attempts];
    attempts += 1;
    if (prevLogEntry === undefined) return;
    const request = new AppendEntriesRequest({ term: 1, prevLogEntry });
    const reply = new AppendEntriesResponse({ term: 1, success });
    for (const { address } of cluster.nodes)
      world.checker.replySent(address, 'sim:leader', request, reply);
  };
  const timing = { electionTimeoutMs: 100, sleep, waitFor: async () => false, progress: () => 0 };
  const replacements = new Replacements('never', new ObservedVoters(world.checker));
  await new IdleOperator(
    cluster,
    new Recoveries(),
    replacements,
    new OlderReleases(world),
    timing,
  ).check();
  expect(world.checker.violation?.invariant).toBe('liveness');
  return attempts;
}

it.each([
  ['each step back through a conflicting log', [9, 8, 7, 6, 5, 4, 3], false, 7],
  ['only the first rejection of an entry', [9, 9, 8, 9, 8], false, 2],
  ['no rejected heartbeat', [0], false, 0],
  ['no accepted request', [9, 8], true, 0],
])('allows an extra attempt for %s', async (_, indexes, success, extra) => {
  expect(await countAttempts(indexes, success)).toBe((await countAttempts([])) + extra);
});
