import { requireSync } from '../../internal/callbacks.ts';
import { assertOptions, checkObject } from '../../internal/checks.ts';
import { newLineLogger } from '../../internal/log/default-logger.ts';
import { type Logger, silentLogger } from '../../internal/log/logger.ts';
import { type Random, seededRandom } from '../../internal/random.ts';
import { assertIndex } from '../../internal/validators.ts';
import { bootstrapCluster } from '../../raft/bootstrap.ts';
import {
  type Config,
  checkFakeTimers,
  clockOf,
  defaultConfig,
  randomOf,
} from '../../raft/config.ts';
import { Configuration, ServerSuffrage } from '../../raft/configuration.ts';
import { type DurableFSM, isDurableStorage } from '../../raft/ports/durable-fsm.ts';
import type { FSM } from '../../raft/ports/fsm.ts';
import type { LogStore } from '../../raft/ports/log.ts';
import { FileSnapshotStore } from '../../snapshot/file/file-snapshot-store.ts';
import {
  type InmemStore,
  newInmemCommitTrackingStore,
  newInmemStore,
} from '../../store/inmem-store.ts';
import { newInmemAddr, newInmemTransport } from '../../transport/inmem-transport.ts';
import { Cluster, type ClusterParts } from './cluster.ts';
import { fileSnapTest } from './file-snap-test.ts';
import { MemoryFileSystem } from './memory-file-system.ts';
import { MockFSM, MockFSMConfigStore } from './mock-fsm.ts';
import { MockMonotonicLogStore } from './mock-monotonic-log-store.ts';

/**
 * The default wait timeout. It is six times Go's, to avoid spurious failures on a busy host; a high
 * value does not slow down passing tests.
 */
const LONGSTOP_MS = 30_000;
/** Number of snapshots retained in memory, matching {@link fileSnapTest}. */
const RETAINED = 3;

/** Options for {@link makeClusterCustom}. Go: `MakeClusterOpts`. */
export interface MakeClusterOpts {
  /** The number of nodes, 0 or more. */
  readonly peers: number;
  /** True to bootstrap the nodes as one cluster. Default false. */
  readonly bootstrap?: boolean;
  /** The base config; each node gets its own `localID`. Default: {@link inmemConfig}. */
  readonly conf?: Config;
  /** True to use {@link MockFSMConfigStore} instead of `makeFSMFunc`. Default false. */
  readonly configStoreFSM?: boolean;
  /** Creates each node's state machine. Default: a {@link MockFSM}. */
  readonly makeFSMFunc?: () => FSM | DurableFSM;
  /** The timeout for methods that wait, in milliseconds. Must be positive. Default: 30,000. */
  readonly longstopTimeout?: number;
  /** Whether to use {@link MockMonotonicLogStore}, which rejects gaps. Default: false. */
  readonly monotonicLogs?: boolean;
  /** Whether to use `newInmemCommitTrackingStore()` for the log. Default: false. */
  readonly commitTrackingLogs?: boolean;
}

/**
 * Returns a config tuned for in-memory tests, with an election timeout of 50 to 100 ms and a commit
 * timeout of 5 ms. Go: `inmemConfig`.
 */
export function inmemConfig(): Config {
  return {
    ...defaultConfig(),
    heartbeatTimeout: 50,
    electionTimeout: 50,
    leaderLeaseTimeout: 50,
    commitTimeout: 5,
  };
}

function loggerOf(conf: Config, id: string): Logger {
  if (conf.logger !== undefined) return conf.logger;
  if (conf.logOutput === undefined) return silentLogger;
  return newLineLogger(id, conf.logOutput, conf.logLevel);
}

/** Derives an independent, deterministic random source for a node. */
function deriveRandom(random: Random): Random {
  return seededRandom(Math.floor(random.next() * 2 ** 32));
}

type Snapshots = Pick<ClusterParts, 'snap' | 'dirs'>;

async function openSnapshotStore(conf: Config, logger: Logger): Promise<Snapshots> {
  const { clock } = conf;
  if (clock === undefined) {
    const [dir, snap] = await fileSnapTest(logger);
    return { snap, dirs: [dir] };
  }
  const init = { fileSystem: new MemoryFileSystem(), logger, clock };
  return { snap: await FileSnapshotStore.open('snapshots', RETAINED, init), dirs: [] };
}

function newFSM({ configStoreFSM = false, makeFSMFunc = () => new MockFSM() }: MakeClusterOpts) {
  return configStoreFSM ? new MockFSMConfigStore() : requireSync('makeFSMFunc', makeFSMFunc());
}

function newLogStore(
  store: InmemStore,
  { monotonicLogs, commitTrackingLogs }: MakeClusterOpts,
): LogStore {
  if (monotonicLogs === true) return new MockMonotonicLogStore(store);
  return commitTrackingLogs === true ? newInmemCommitTrackingStore() : store;
}

async function newNode(conf: Config, opts: MakeClusterOpts): Promise<ClusterParts> {
  const clock = clockOf(conf);
  const [address, trans] = newInmemTransport(newInmemAddr(randomOf(conf)), { clock });
  const id = conf.protocolVersion < 3 ? address : `server-${address}`;
  const logger = loggerOf(conf, id);
  const store = newInmemStore();
  const random = conf.random && { random: deriveRandom(conf.random) };
  return {
    id,
    conf: { ...conf, ...random, localID: id, logger },
    store,
    logs: newLogStore(store, opts),
    ...(await openSnapshotStore(conf, logger)),
    fsm: newFSM(opts),
    trans,
  };
}

function partsForRestart(parts: ClusterParts, opts: MakeClusterOpts): ClusterParts {
  const clock = clockOf(parts.conf);
  const [, trans] = newInmemTransport(parts.trans.localAddr(), { clock });
  return { ...parts, fsm: isDurableStorage(parts.fsm) ? parts.fsm : newFSM(opts), trans };
}

/**
 * Creates a test cluster with custom options. Each node has an in-memory store, an in-memory
 * transport connected to all other nodes, and a temporary directory that retains 3 snapshots.
 *
 * With a virtual `conf.clock` and a seeded `conf.random`, runs are deterministic and snapshots stay
 * in memory. Nodes log to `conf.logger`, or to `conf.logOutput` prefixed with their IDs, and are
 * otherwise silent. Go: `MakeClusterCustom`, without the `*testing.T`.
 *
 * @returns the cluster, which the caller must close; rejects with any error from `bootstrapCluster`
 *   or `newRaft`, such as `ERR_INVALID_CONFIG`, and with `ERR_FAKE_TIMERS` if fake timers are
 *   installed and `conf.clock` is not set
 *
 * @example
 * ```ts
 * import { seededRandom } from 'quorate';
 * import { inmemConfig, makeClusterCustom, newVirtualClock } from 'quorate/testing';
 *
 * await using cluster = await makeClusterCustom({
 *   peers: 3,
 *   bootstrap: true,
 *   monotonicLogs: true,
 *   conf: { ...inmemConfig(), clock: newVirtualClock(), random: seededRandom(1) },
 * });
 * const leader = await cluster.leader();
 * const [follower] = await cluster.followers();
 * if (follower !== undefined) await cluster.restart(follower);
 * await leader.apply(new TextEncoder().encode('hello'), 1000);
 * await cluster.waitForReplication(1);
 * ```
 */
export async function makeClusterCustom(opts: MakeClusterOpts): Promise<Cluster> {
  checkObject('opts', 'a MakeClusterOpts', opts);
  assertOptions('opts', opts, [
    'peers',
    'bootstrap',
    'conf',
    'configStoreFSM',
    'makeFSMFunc',
    'longstopTimeout',
    'monotonicLogs',
    'commitTrackingLogs',
  ]);
  assertIndex('number of nodes', opts.peers);
  const conf = opts.conf ?? inmemConfig();
  // The nodes of a test cluster are silent, so nobody would see a warning.
  if (conf.strictTestGuard !== false) checkFakeTimers({ ...conf, strictTestGuard: true });
  const { longstopTimeout = LONGSTOP_MS } = opts;
  const renew = (parts: ClusterParts) => partsForRestart(parts, opts);
  const cluster = new Cluster({ conf, longstopTimeout, renew });
  const nodes: ClusterParts[] = [];
  for (let i = 0; i < opts.peers; i += 1) nodes.push(await newNode(conf, opts));
  const servers = nodes.map(({ id, trans }) => {
    return { suffrage: ServerSuffrage.Voter, id, address: trans.localAddr() };
  });
  for (const { trans: from } of nodes) {
    for (const { trans: to } of nodes) if (from !== to) from.connect(to.localAddr(), to);
  }
  try {
    for (const node of nodes) {
      const { conf: own, logs, store, snap, trans } = node;
      if (opts.bootstrap === true) {
        await bootstrapCluster(own, logs, store, snap, trans, new Configuration(servers));
      }
      await cluster.add(node);
    }
  } catch (error) {
    await cluster.close();
    throw error;
  }
  return cluster;
}

/**
 * Creates and bootstraps a test cluster of `n` voters. See {@link makeClusterCustom} for its
 * components and errors. Go: `MakeCluster`, without the `*testing.T`.
 *
 * @param n the number of nodes, 0 or more
 * @param conf the base config; each node gets its own `localID`. Default: {@link inmemConfig}
 *
 * @example
 * ```ts
 * import { makeCluster } from 'quorate/testing';
 *
 * await using cluster = await makeCluster(3);
 * const leader = await cluster.leader();
 * await leader.apply(new TextEncoder().encode('hello'), 1000);
 * await cluster.ensureSame();
 * ```
 */
export function makeCluster(n: number, conf?: Config): Promise<Cluster> {
  return makeClusterCustom({ peers: n, bootstrap: true, ...(conf && { conf }) });
}

/**
 * Creates `n` connected nodes without a configuration, ready for `bootstrapCluster` or `addVoter`.
 * See {@link makeClusterCustom} for their components and errors. Go: `MakeClusterNoBootstrap`,
 * without the `*testing.T`.
 *
 * @param n the number of nodes, 0 or more
 * @param conf the base config; each node gets its own `localID`. Default: {@link inmemConfig}
 *
 * @example
 * ```ts
 * import { makeClusterNoBootstrap } from 'quorate/testing';
 *
 * await using cluster = await makeClusterNoBootstrap(1);
 * for (const raft of cluster.rafts) {
 *   const { id, address } = cluster.node(raft);
 *   await raft.bootstrapCluster({ servers: [{ id, address }] });
 * }
 * await cluster.leader();
 * ```
 */
export function makeClusterNoBootstrap(n: number, conf?: Config): Promise<Cluster> {
  return makeClusterCustom({ peers: n, ...(conf && { conf }) });
}
