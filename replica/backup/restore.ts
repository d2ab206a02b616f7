import { supportsLogger } from '../../internal/log/part-logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { systemRandom } from '../../internal/random.ts';
import { Configuration } from '../../raft/configuration.ts';
import { DATABASES } from '../../raft/durable/database.ts';
import { type Future, rejectedFuture } from '../../raft/future.ts';
import { type SnapshotSink, SnapshotVersionMax } from '../../raft/ports/snapshot.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';
import type { Transport } from '../../raft/ports/transport.ts';
import type { ReplicatedFSM } from '../commands/replicated-fsm.ts';
import { SnapshotReader } from '../commands/snapshot-format.ts';
import { whyTooOld } from '../commands/version-table.ts';
import { randomName } from '../random-name.ts';
import type { RestoreRequest, RunnerParts } from '../runner-parts.ts';
import { backupState } from './backup-state.ts';

/** Stores with this term and no vote still count as empty. */
const FIRST_TERM = 1;

/**
 * Founds a cluster whose only voter is this replica, and gives `fsm` the state of the backup. The
 * stores count as empty until the last step, the closing of the snapshot; so after a failure or a
 * crash before it, the next start does all of this again. An `fsm` with databases gets the state
 * only from the start of the node, which finds a full snapshot in the store.
 */
export async function foundFromBackup(
  request: RestoreRequest,
  { id, peers, config, stable, snapshots, logger }: RunnerParts,
  fsm: ReplicatedFSM,
  transport: Transport,
): Promise<void> {
  // No state machine gets an item of a damaged backup, or of one that it cannot take.
  await request.read(({ state }) => fsm.checkRestore(backupState(state)));
  const { machines } = await request.read(({ state }) => new SnapshotReader(state).header());
  const tooOld = whyTooOld(id, fsm.supportedVersions, machines);
  if (tooOld !== null) throw tooOld;
  const members = new Configuration([{ id, address: peers.get(id) ?? '' }]);
  const clusterID = randomName(config.random ?? systemRandom);
  // Until `newRaft` gives it the node's logger, the store would write to standard error.
  if (supportsLogger(snapshots)) snapshots.useLogger(logger);
  await stable.setUint64(KEY_CURRENT_TERM, FIRST_TERM);
  await request.read(async ({ meta: { index }, cluster, time, state }) => {
    const version = SnapshotVersionMax;
    const sink = await snapshots.create(
      version,
      index,
      FIRST_TERM,
      members,
      1,
      transport,
      clusterID,
    );
    try {
      if (fsm[DATABASES] === null) await fsm.restore(copiedTo(sink, backupState(state)));
      else for await (const chunk of backupState(state)) await sink.write(chunk);
      await sink.close();
    } catch (error) {
      await sink.cancel();
      throw error;
    }
    const fields = { cluster, index, taken: time.toISOString() };
    logger.warn(
      fields,
      'restored a backup: jobs of once that ended after it was taken may run again',
    );
  });
}

async function* copiedTo(
  sink: SnapshotSink,
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of chunks) {
    await sink.write(chunk);
    yield chunk;
  }
}

/** What `replica.raft.restore()` does. It would set sessions and locks back under their holders. */
export function refuseRestore(): Future<void> {
  const advice = 'make a new cluster with "npx quorate restore FILE DIR" (docs/backup.md)';
  const text = `a replica does not replace its state while it runs: ${advice}`;
  return rejectedFuture(new RaftError('ERR_INVALID_ARGUMENT', text));
}
