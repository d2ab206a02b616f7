import { RaftError } from '../internal/raft-error.ts';
import { assertArray } from '../internal/validators.ts';

/** Maximum number of servers in a new configuration. */
export const MAX_SERVERS = 1000;

/**
 * Determines whether a server counts toward quorum (thesis §4.2.1). The values match Go's and are
 * stored in the log. Go: `ServerSuffrage`.
 */
export const ServerSuffrage = Object.freeze({
  /** Votes in elections and counts toward committing entries. */
  Voter: 0,
  /** Receives the log, but has no vote. */
  Nonvoter: 1,
  /** Deprecated; treated as a nonvoter. */
  Staging: 2,
} as const);
/** A {@link ServerSuffrage} value. Go: `ServerSuffrage`. */
export type ServerSuffrage = (typeof ServerSuffrage)[keyof typeof ServerSuffrage];

const suffrageNames = ['Voter', 'Nonvoter', 'Staging'] as const;

/** Returns "Voter", "Nonvoter" or "Staging". Go: `ServerSuffrage.String`. */
export function serverSuffrageToString(suffrage: ServerSuffrage): string {
  return suffrageNames[suffrage] ?? 'ServerSuffrage';
}

/** A server's unique, permanent identifier. Go: `ServerID`. */
export type ServerID = string;
/** A server's transport address. Go: `ServerAddress`. */
export type ServerAddress = string;

/** A member of a cluster configuration. Go: `Server`. */
export interface Server {
  /** Whether the server votes. */
  readonly suffrage: ServerSuffrage;
  /** The server's ID. Must be non-empty and unique within the configuration. */
  readonly id: ServerID;
  /** The server's address. Must be non-empty and unique within the configuration. */
  readonly address: ServerAddress;
}

/** A {@link Server} whose `suffrage` may be omitted. As in Go, it defaults to voter. */
export type ServerInput = Omit<Server, 'suffrage'> & Partial<Server>;

/**
 * A {@link Configuration}, or a literal such as `{ servers: [{ id, address }] }`.
 * Go: `Configuration{Servers: ...}`.
 */
export interface ConfigurationInput {
  /** The cluster's members. */
  readonly servers: readonly ServerInput[];
}

/** A cluster's membership, as an immutable, ordered list of servers (§6). Go: `Configuration`. */
export class Configuration {
  /** The cluster's members. Their order breaks ties, and every encoding preserves it. */
  readonly servers: readonly Server[];

  /**
   * @param members the servers, as a list or as `{ servers }`; none by default. As in Go,
   *   `suffrage` defaults to voter
   */
  constructor(members: readonly ServerInput[] | ConfigurationInput = []) {
    const servers = isConfigurationInput(members) ? members.servers : members;
    assertArray('servers', servers);
    this.servers = servers.map((server) => ({ suffrage: ServerSuffrage.Voter, ...server }));
  }

  /** Returns a deep copy. Go: `Configuration.Clone`. */
  clone(): Configuration {
    return new Configuration(this.servers);
  }
}

function isConfigurationInput(value: unknown): value is ConfigurationInput {
  return typeof value === 'object' && value !== null && 'servers' in value;
}

/** The kinds of membership change (§6), with Go's values. Go: `ConfigurationChangeCommand`. */
export const ConfigurationChangeCommand = Object.freeze({
  /** Adds a voter, promotes a nonvoter, or changes a voter's address. */
  AddVoter: 0,
  /** Adds a nonvoter, or changes the address of any server; a voter stays a voter. */
  AddNonvoter: 1,
  /** Makes a server a nonvoter; does nothing if it does not exist. */
  DemoteVoter: 2,
  /** Removes a server; does nothing if it does not exist. */
  RemoveServer: 3,
  /** Promotes a staging server to voter; does nothing for any other suffrage. */
  Promote: 4,
  /** Deprecated alias for AddVoter. */
  AddStaging: 0,
} as const);
/** A {@link ConfigurationChangeCommand} value. Go: `ConfigurationChangeCommand`. */
export type ConfigurationChangeCommand =
  (typeof ConfigurationChangeCommand)[keyof typeof ConfigurationChangeCommand];

const commandNames = ['AddVoter', 'AddNonvoter', 'DemoteVoter', 'RemoveServer', 'Promote'] as const;

/** Returns the name of a change, such as "AddVoter". Go: `ConfigurationChangeCommand.String`. */
export function configurationChangeCommandToString(command: ConfigurationChangeCommand): string {
  return commandNames[command] ?? 'ConfigurationChangeCommand';
}

/** A request to change the configuration. Go: `configurationChangeRequest`. */
export interface ConfigurationChange {
  readonly command: ConfigurationChangeCommand;
  readonly serverID: ServerID;
  /** Only for AddVoter and AddNonvoter. */
  readonly serverAddress: ServerAddress;
  /** If above 0, the change is rejected unless the latest configuration has this index. */
  readonly prevIndex: number;
  /** Skips the leader's checks on the new server and the remaining voters. No Go equivalent. */
  readonly skipsChecks?: boolean;
  /** Changes only addresses, if the server is still listed at this one. No Go equivalent. */
  readonly movesFrom?: ServerAddress;
}

/** Returns the server with this ID, if it is a member. */
export function serverOf(configuration: Configuration, id: ServerID): Server | undefined {
  return configuration.servers.find((server) => server.id === id);
}

/** True if the server is a voter. */
export function hasVote(configuration: Configuration, id: ServerID): boolean {
  return serverOf(configuration, id)?.suffrage === ServerSuffrage.Voter;
}

/** True if the server is a member, voting or not. */
export function inConfiguration(configuration: Configuration, id: ServerID): boolean {
  return serverOf(configuration, id) !== undefined;
}

/** True if both list the same servers in the same order. */
export function isSameConfiguration(one: Configuration, other: Configuration): boolean {
  const isListed = ({ id, address, suffrage }: Server, at: number): boolean => {
    const server = other.servers[at];
    return server?.id === id && server.address === address && server.suffrage === suffrage;
  };
  return one.servers.length === other.servers.length && one.servers.every(isListed);
}

/** Returns the voters. */
export function votersOf(configuration: Configuration): Server[] {
  return configuration.servers.filter((server) => server.suffrage === ServerSuffrage.Voter);
}

function invalid(text: string, got: string): RaftError {
  return new RaftError('ERR_INVALID_CONFIGURATION', `${text}: ${got}`);
}

/** Throws when a configuration is malformed. Go: `checkConfiguration`. */
export function checkConfiguration(configuration: Configuration): void {
  const all = (): string => formatConfiguration(configuration);
  const ids = new Set<ServerID>();
  const addresses = new Set<ServerAddress>();
  let voters = 0;
  for (const server of configuration.servers) {
    const { id, address, suffrage } = server;
    if (id === '') throw invalid('empty ID in configuration', all());
    if (address === '') throw invalid('empty address in configuration', formatPeer(server));
    if (ids.has(id)) throw invalid('found duplicate ID in configuration', id);
    ids.add(id);
    if (addresses.has(address)) throw invalid('found duplicate address in configuration', address);
    addresses.add(address);
    if (suffrage === ServerSuffrage.Voter) voters += 1;
  }
  if (voters === 0) throw invalid('need at least one voter in configuration', all());
}

/**
 * Gives a member a new address. A member that is listed there has left, and gets the vacated address
 * until it reports its own. That is already right if the two have traded places.
 */
export function withAddress(
  servers: readonly Server[],
  id: ServerID,
  address: ServerAddress,
): Server[] {
  const vacated = servers.find((server) => server.id === id)?.address ?? address;
  return servers.map((server) => {
    if (server.id === id) return { ...server, address };
    return server.address === address ? { ...server, address: vacated } : server;
  });
}

/** Returns a copy of `servers` with the change applied. */
function changedServers(servers: readonly Server[], change: ConfigurationChange): Server[] {
  const { command, serverID: id, serverAddress: address } = change;
  if (change.movesFrom !== undefined) return withAddress(servers, id, address);
  const next = servers.map((server) => ({ ...server }));
  const at = next.findIndex((server) => server.id === id);
  const found = next[at];
  switch (command) {
    case ConfigurationChangeCommand.AddVoter:
      if (found === undefined) next.push({ suffrage: ServerSuffrage.Voter, id, address });
      else next[at] = { suffrage: ServerSuffrage.Voter, id, address };
      break;
    case ConfigurationChangeCommand.AddNonvoter:
      if (found === undefined) next.push({ suffrage: ServerSuffrage.Nonvoter, id, address });
      else next[at] = { ...found, address };
      break;
    case ConfigurationChangeCommand.DemoteVoter:
      if (found !== undefined) next[at] = { ...found, suffrage: ServerSuffrage.Nonvoter };
      break;
    case ConfigurationChangeCommand.RemoveServer:
      if (found !== undefined) next.splice(at, 1);
      break;
    case ConfigurationChangeCommand.Promote:
      if (found?.suffrage === ServerSuffrage.Staging) {
        next[at] = { ...found, suffrage: ServerSuffrage.Voter };
      }
      break;
  }
  return next;
}

/**
 * Returns the configuration after a change. Throws if `prevIndex` is stale or the result is
 * invalid. As in Go, a no-op change is allowed. Go: `nextConfiguration`.
 */
export function nextConfiguration(
  current: Configuration,
  currentIndex: number,
  change: ConfigurationChange,
): Configuration {
  if (change.prevIndex > 0 && change.prevIndex !== currentIndex) {
    throw new RaftError(
      'ERR_CONFIGURATION_CHANGED',
      `configuration changed since ${change.prevIndex} (latest is ${currentIndex})`,
    );
  }
  const { serverID, movesFrom } = change;
  if (movesFrom !== undefined && serverOf(current, serverID)?.address !== movesFrom) {
    const text = `configuration changed: ${serverID} is no longer listed at ${movesFrom}`;
    throw new RaftError('ERR_CONFIGURATION_CHANGED', text);
  }
  const next = new Configuration(changedServers(current.servers, change));
  const { length } = next.servers;
  if (length > MAX_SERVERS && length > current.servers.length) {
    const text = `expected at most ${MAX_SERVERS} servers in a configuration, got ${length}`;
    throw new RaftError('ERR_INVALID_CONFIGURATION', text);
  }
  checkConfiguration(next);
  return next;
}

/** Formats a server as Go's log lines do: `{Voter a 10.0.0.1:7400}`. */
export function formatPeer({ suffrage, id, address }: Server): string {
  return `{${serverSuffrageToString(suffrage)} ${id} ${address}}`;
}

/** Formats a member with {@link formatPeer}, or returns the bare ID if it is no longer a member. */
export function formatMember(configuration: Configuration, id: ServerID): string {
  const server = serverOf(configuration, id);
  return server === undefined ? id : formatPeer(server);
}

/** Formats servers like Go's `%+v`: `[{Suffrage:Voter ID:a Address:b} …]`. */
export function formatServers(servers: readonly Server[]): string {
  const inside = servers.map(
    ({ suffrage, id, address }) =>
      `{Suffrage:${serverSuffrageToString(suffrage)} ID:${id} Address:${address}}`,
  );
  return `[${inside.join(' ')}]`;
}

/** Formats a configuration like Go's `%v`: `{[{Voter a b} …]}`. */
export function formatConfiguration(configuration: Configuration): string {
  return `{[${configuration.servers.map(formatPeer).join(' ')}]}`;
}
