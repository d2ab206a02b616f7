import { newRaft } from '../index.ts';
import { checkObject } from '../internal/checks.ts';
import { newLineLogger } from '../internal/log/line-logger.ts';
import { named } from '../internal/log/logger.ts';
import { PartLogger } from '../internal/log/part-logger.ts';
import { RaftError } from '../internal/raft-error.ts';
import { checkParts } from '../raft/arguments.ts';
import { type Config, defaultConfig, validateConfig } from '../raft/config.ts';
import type { ServerAddress, ServerID } from '../raft/configuration.ts';
import type { Transport } from '../raft/ports/transport.ts';
import type { NetworkTransportConfig } from '../transport/network/network-transport-config.ts';
import { newNetworkTransportWithConfig } from '../transport/network/new-network-transport.ts';
import { newMux } from '../transport/stream/mux.ts';
import type { StreamLayer } from '../transport/stream/stream-layer.ts';
import type { StateMachine } from './commands/replicated-fsm.ts';
import type { Discovery } from './membership/discovered-founding.ts';
import type { DiscoverOptions } from './membership/discovery.ts';
import type { ReplicaOptions, ReplicaStore } from './options.ts';
import { PROTOCOL_HEADER, RAFT_HEADER } from './peers/frames.ts';
import { Replica } from './replica.ts';
import { REPLICA_LIMITS } from './replica-limits.ts';
import { ReplicaRunner } from './runner.ts';
import type { RunnerParts } from './runner-parts.ts';

/** What is different in Node, in a browser and in the simulator. */
export interface Platform {
  /** The default for `voter`. */
  readonly isVoter: boolean;
  /** Settings of Raft that are different there. */
  readonly config: (store: ReplicaStore) => Partial<Config>;
  /** Opens the store, if none is given. */
  openStore(options: PlatformOptions): Promise<ReplicaStore>;
  /** Opens the port at `address`, if no stream layer is given. */
  openStream(address: ServerAddress, options: PlatformOptions): Promise<StreamLayer>;
  /** Starts to look for the other replicas. */
  openDiscovery(
    id: ServerID,
    address: ServerAddress,
    discover: DiscoverOptions,
    options: PlatformOptions,
  ): Promise<Discovery & { close(): Promise<void> }>;
  /** The simulator makes a transport whose messages it sees. */
  readonly newTransport?: (config: NetworkTransportConfig) => Transport;
  /** The simulator changes the limits among the parts. */
  readonly openRunner?: (parts: RunnerParts) => Promise<ReplicaRunner>;
}

/** The options that a {@link Platform} looks at. */
export type PlatformOptions = Pick<
  ReplicaOptions<StateMachine>,
  'data' | 'listen' | 'tls' | 'logger'
>;

const MAX_POOL = 3;
const TRANSPORT_TIMEOUT_MS = 10_000;
const NO_VOTE = 'this replica has no vote, as the browser may delete its data';

/** An error for options that contradict each other, or are not there. */
export function invalid(text: string): RaftError {
  return new RaftError('ERR_INVALID_CONFIG', text);
}

interface Place {
  readonly id: ServerID;
  readonly address: ServerAddress;
  readonly peers: ReadonlyMap<ServerID, ServerAddress>;
}

function placeOf({
  id,
  peers = {},
  discover,
  stream,
  address: given,
}: Pick<ReplicaOptions<StateMachine>, 'id' | 'peers' | 'address' | 'discover' | 'stream'>): Place {
  const names = Object.keys(peers);
  const address = given ?? (names.length === 0 ? stream?.addr() : undefined);
  if (address === undefined && discover === undefined) {
    const own = id === undefined ? undefined : peers[id];
    if (id !== undefined && own !== undefined && names.includes(id)) {
      return { id, address: own, peers: new Map(Object.entries(peers)) };
    }
    throw invalid(`id must be one of the peers, ${names.join(', ')}; got ${id}`);
  }
  if (id !== undefined && id !== '' && address !== undefined && names.length === 0) {
    return { id, address, peers: new Map([[id, address]]) };
  }
  throw invalid(`expected an id with its address and no peers; got ${id}, ${address} and ${names}`);
}

function configOf(
  id: ServerID,
  options: Pick<ReplicaOptions<StateMachine>, 'config' | 'logger'>,
): Config {
  const { config, logger } = options;
  const { logLevel: level = 'WARN' } = config ?? {};
  const own = logger ?? newLineLogger('raft', undefined, level);
  // Followers serve reads, so they have to learn of commits at once.
  const all = { ...defaultConfig(), eagerCommit: true, logger: own, ...config, localID: id };
  validateConfig(all);
  return all;
}

/** Whether a replica votes. Throws if one that does not would have to found a cluster. */
function isVoter(
  { voter, join, discover }: Pick<ReplicaOptions<StateMachine>, 'voter' | 'join' | 'discover'>,
  platform: Platform,
): boolean {
  const votes = voter ?? platform.isVoter;
  const founds = discover === undefined ? join === undefined : discover.expect !== undefined;
  if (votes || !founds) return votes;
  const why = 'only voters can found a cluster';
  throw invalid(`expected join or voter: true, got neither: ${why}`);
}

/** What the options say of this replica. Throws if they are wrong, before anything is opened. */
function checkedOptions<M extends StateMachine>(
  options: ReplicaOptions<M, Record<string, StateMachine>>,
  platform: Platform,
): Place & { readonly votes: boolean; readonly settings: Config } {
  const { machine, machines } = options;
  for (const given of [machine, ...Object.values(machines ?? {})]) checkParts({ machine: given });
  const place = placeOf(options);
  const votes = isVoter(options, platform);
  return { ...place, votes, settings: configOf(place.id, options) };
}

/**
 * Starts a replica; see `startReplica`. Opens what the options do not give with what the platform
 * has, and closes everything when a step fails.
 */
export async function assembleReplica<
  M extends StateMachine,
  Others extends Record<string, StateMachine> = Record<never, StateMachine>,
>(options: ReplicaOptions<M, Others>, platform: Platform): Promise<Replica<M, Others>> {
  checkObject('options', 'ReplicaOptions', options);
  const { discover, machine, machines, logger } = options;
  let { store, stream } = options;
  const { newTransport = newNetworkTransportWithConfig, openRunner = ReplicaRunner.open } =
    platform;
  let layer: StreamLayer | null = null;
  let discovery: Awaited<ReturnType<Platform['openDiscovery']>> | null = null;
  const closeStores = async (): Promise<void> => {
    await discovery?.close();
    const open = store;
    store = undefined;
    await open?.close?.();
  };
  if (store !== undefined) checkParts({ store, stable: store, snaps: store.snapshots });
  if (stream !== undefined) checkParts({ stream });
  try {
    const { id, address, peers, votes, settings } = checkedOptions(options, platform);
    store ??= await platform.openStore(options);
    stream ??= await platform.openStream(address, options);
    if (discover) discovery = await platform.openDiscovery(id, address, discover, options);
    const { snapshots } = store;
    const hasDiscovery = discovery !== null;
    const mux = newMux(stream);
    layer = mux.layer(PROTOCOL_HEADER);
    const config = { ...platform.config(store), ...settings };
    const log = new PartLogger(
      'replica',
      logger === undefined ? newLineLogger('replica') : named(logger, 'replica'),
    );
    if (votes !== (options.voter ?? true)) log.info({}, NO_VOTE);
    const node = await openRunner({
      ...{ id, isVoter: votes, peers, discovery, newRaft, config, snapshots },
      ...{ logs: store, stable: store, closeStores },
      limits: REPLICA_LIMITS,
      join: options.join ?? null,
      listeners: options.on ?? {},
      layer,
      machines: { ...machines, '': machine },
      logger: log,
      openTransport: (provider) =>
        newTransport({
          stream: mux.layer(RAFT_HEADER),
          maxPool: MAX_POOL,
          timeout: TRANSPORT_TIMEOUT_MS,
          ...(hasDiscovery && { serverAddressProvider: provider }),
        }),
    });
    return new Replica<M, Others>(node);
  } catch (error) {
    await layer?.close();
    await stream?.close();
    await closeStores();
    throw error;
  }
}
