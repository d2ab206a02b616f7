import { requireSync } from '../../../internal/callbacks.ts';
import { asError } from '../../errors.ts';
import { storeStep } from '../../failure.ts';
import {
  isReadableSnapshotSink,
  type OpenSnapshot,
  type ReadableSnapshotSink,
  type SnapshotSink,
} from '../../ports/snapshot.ts';
import type { SnapshotEnd } from '../../ports/stable.ts';
import type { FsmLoop } from '../fsm/fsm-loop.ts';
import type { StoreWriter } from '../log/store-writer.ts';
import type { NodeContext } from '../shared/context.ts';
import { assertNoForeignSnapshots } from './foreign-snapshots.ts';
import { checkRestore, type RestorableSnapshot, restoreFsm } from './restore-fsm.ts';

/** The components that replace the state of an FSM. */
export interface ReplaceStateDeps {
  readonly context: NodeContext;
  readonly fsm: FsmLoop;
  readonly writer: Pick<StoreWriter, 'persistRestoring'>;
}

/**
 * Returns an error if the store cannot finish writing the snapshot in `sink`, if the FSM cannot
 * read it, or if another cluster has stored a snapshot during the copy. A sink that is not readable
 * until closed is not validated. Does not change the live state.
 */
export async function replacementError(
  context: NodeContext,
  sink: SnapshotSink,
): Promise<Error | null> {
  try {
    if (isReadableSnapshotSink(sink)) await checkRestorable(context, await readSink(context, sink));
    await context.watchdog.watchSnapshotStep('snapshot list', assertNoForeignSnapshots(context));
    return null;
  } catch (thrown) {
    return asError(thrown);
  }
}

/**
 * True if startup could not recover from an interrupted restore, because the FSM persists its own
 * state and the store has no snapshot.
 */
export function lacksFallback({ durable, node, dependencies }: NodeContext): boolean {
  return (
    durable === null && dependencies.config.noSnapshotRestoreOnStart && node.snapshotIndex === 0
  );
}

/**
 * Restores the FSM from the snapshot in `sink`, and only then stores it, so that an unreadable
 * snapshot never displaces the last good one. If this rejects, the node must stop. The next startup
 * finds the restore marker in the stable store and restores the FSM again. Databases need no
 * marker, because they are swapped only after the snapshot is stored.
 *
 * If the sink is not readable, or the FSM {@link lacksFallback}, the order is Go's instead: close
 * the sink, open the stored snapshot, and restore it.
 *
 * @param confirm runs just before the snapshot is stored, and rejects to prevent storing it
 */
export function replaceState(
  { context, fsm, writer }: ReplaceStateDeps,
  sink: SnapshotSink,
  { index, term }: SnapshotEnd,
  confirm?: () => Promise<void>,
): Promise<void> {
  const close = (): Promise<void> =>
    storeStep('failed to close snapshot', () =>
      context.watchdog.watchSnapshotStep('snapshot close', sink.close()),
    );
  const id = (): string => requireSync('sink.id', sink.id());
  const failure = 'failed to open snapshot';
  const openStored = (): Promise<OpenSnapshot> =>
    storeStep(failure, () => context.dependencies.snaps.open(id()));
  const { durable } = context;
  /** The sink if it stays open until the FSM has restored it, or null if it is closed first. */
  const pending = isReadableSnapshotSink(sink) && !lacksFallback(context) ? sink : null;
  const open = async (): Promise<RestorableSnapshot> => {
    if (pending === null) await confirm?.();
    if (durable === null) {
      if (pending === null) await writer.persistRestoring('storing').then(close);
      await writer.persistRestoring('restoring');
      return pending === null ? openStored() : storeStep(failure, () => readSink(context, pending));
    }
    if (pending === null) await checkRestorable(context, await close().then(openStored));
    const meta = { id: id(), index, term, size: durable.stagedBytes };
    return { meta, reader: durable.staged() };
  };
  const commit = async (): Promise<void> => {
    if (pending !== null) {
      await confirm?.();
      await close();
    }
    if (durable === null) await writer.persistRestoring('none');
    else await durable.swap({ id: id(), index, term });
  };
  return fsm.restore({ index, term, open, commit });
}

/** A durable FSM validates a snapshot by staging it. Staging is slow, so its progress is logged. */
function checkRestorable(context: NodeContext, opened: RestorableSnapshot): Promise<void> {
  const { durable, dependencies, clock, node, stopSignal } = context;
  if (durable === null) return checkRestore(dependencies.fsm, opened, clock, stopSignal);
  const fsm = { restore: durable.stage.bind(durable) };
  return restoreFsm({ fsm, logger: node.logger, clock, signal: stopSignal }, opened);
}

function readSink({ watchdog }: NodeContext, sink: ReadableSnapshotSink): Promise<OpenSnapshot> {
  return watchdog.watchSnapshotStep('snapshot read', sink.read());
}
