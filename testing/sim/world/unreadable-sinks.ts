import type { SnapshotStore } from '../../../raft/ports/snapshot.ts';

/** Wraps a snapshot store so that, as in Go, a snapshot cannot be read until its sink is closed. */
export function withUnreadableSinks(store: SnapshotStore): SnapshotStore {
  return {
    list: () => store.list(),
    open: (id) => store.open(id),
    async create(...args) {
      const sink = await store.create(...args);
      return {
        id: () => sink.id(),
        write: (bytes) => sink.write(bytes),
        close: () => sink.close(),
        cancel: () => sink.cancel(),
      };
    },
  };
}
