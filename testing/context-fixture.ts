import { type Config, defaultConfig } from '../raft/config.ts';
import type { FSM } from '../raft/fsm.ts';
import type { LogStore } from '../raft/log.ts';
import type { NodeContext } from '../raft/runtime/context.ts';
import { LIMITS } from '../raft/runtime/limits.ts';
import { Entries } from '../raft/runtime/log/entries.ts';
import { Watchdog } from '../raft/runtime/log/watchdog.ts';
import { InFlightEntries, PendingReplies } from '../raft/runtime/main-lane/pending-replies.ts';
import { silentTelemetry } from '../raft/runtime/metrics/telemetry.ts';
import { published } from '../raft/runtime/published.ts';
import type { SnapshotStore } from '../raft/snapshot.ts';
import type { StableStore } from '../raft/stable.ts';
import type { Transport } from '../raft/transport.ts';
import { newInmemSnapshotStore } from '../snapshot/inmem-snapshot-store.ts';
import { newInmemTransport } from '../transport/inmem-transport.ts';
import { newNode } from './core-fixture.ts';
import { HookedStore, ListFSM, VirtualTime } from './runtime-fixture.ts';

type Writable<T> = { -readonly [K in keyof T]: T[K] };

/** What a test gives the class that it tests; everything has a default. */
export interface ContextOptions extends Partial<Omit<NodeContext, 'parts'>> {
  readonly config?: Partial<Config>;
  readonly fsm?: FSM;
  readonly store?: LogStore & StableStore;
  readonly snaps?: SnapshotStore;
  readonly trans?: Transport;
}

/** What a class of `raft/runtime` gets from its node, for a test of that class alone. */
export function newContext(options: ContextOptions = {}): Writable<NodeContext> {
  const { config, fsm, store = new HookedStore(), snaps, trans, ...given } = options;
  const { clock = new VirtualTime().clock, node = newNode({ log: [] }) } = given;
  const parts = {
    config: { ...defaultConfig(), ...config },
    fsm: fsm ?? new ListFSM(),
    logs: store,
    stable: store,
    snaps: snaps ?? newInmemSnapshotStore(clock),
    trans: trans ?? newInmemTransport('a:1', { clock })[1],
    limits: LIMITS,
  };
  return {
    parts,
    node,
    clock,
    telemetry: silentTelemetry(),
    entries: new Entries(store),
    pendingReplies: new PendingReplies(),
    inFlight: new InFlightEntries(),
    watchdog: new Watchdog(clock, 1000, () => {}),
    published: published(node),
    untilPublished: () => new Promise(() => {}),
    isStopped: false,
    post: () => {},
    stepPeer: () => {},
    fail: () => {},
    ...given,
  };
}
