import { RaftError } from '../internal/raft-error.ts';
import { readArray } from '../internal/readers.ts';

/** Maximum number of servers in a new configuration. */
export const MAX_SERVERS = 1000;

/**
 * Whether a server counts for elections and commitment (thesis §4.2.1). The numbers are Go's and
 * are stored in logs. Go: `ServerSuffrage`.
 */
export const ServerSuffrage = Object.freeze({
  /** Counts for elections and commitment. */
  Voter: 0,
  /** Receives the log, but has no vote. */
  Nonvoter: 1,
  /** Deprecated; treated as a nonvoter. */
  Staging: 2,
} as const);
/** One of the numbers of {@link ServerSuffrage}. Go: `ServerSuffrage`. */
export type ServerSuffrage = (typeof ServerSuffrage)[keyof typeof ServerSuffrage];

const suffrageNames = ['Voter', 'Nonvoter', 'Staging'] as const;

/** A suffrage by its name: "Voter", "Nonvoter" or "Staging". Go: `ServerSuffrage.String`. */
export function serverSuffrageToString(suffrage: ServerSuffrage): string {
  return suffrageNames[suffrage] ?? 'ServerSuffrage';
}

/** A unique name of a server, which never changes. Go: `ServerID`. */
export type ServerID = string;
/** The address of a server, for the transport. Go: `ServerAddress`. */
export type ServerAddress = string;

/** One server of a configuration. Go: `Server`. */
export interface Server {
  /** Whether it has a vote. */
  readonly suffrage: ServerSuffrage;
  /** Its name; unique in a configuration, not empty. */
  readonly id: ServerID;
  /** Its address; unique in a configuration, not empty. */
  readonly address: ServerAddress;
}

/** The servers of a cluster, in a fixed order (§6). Never changed in place. Go: `Configuration`. */
export class Configuration {
  /** The servers; their order breaks ties and is kept by every encoding. */
  readonly servers: readonly Server[];

  /** @param servers default: none; a server without a suffrage is a voter, as in Go */
  constructor(servers: readonly (Omit<Server, 'suffrage'> & Partial<Server>)[] = []) {
    readArray('servers', servers);
    this.servers = servers.map((server) => ({ suffrage: ServerSuffrage.Voter, ...server }));
  }

  /** A deep copy. Go: `Configuration.Clone`. */
  clone(): Configuration {
    return new Configuration(this.servers);
  }
}

/** A kind of configuration change (§6). The numbers are Go's. Go: `ConfigurationChangeCommand`. */
export const ConfigurationChangeCommand = Object.freeze({
  /** Adds a voter, promotes a nonvoter, or changes a voter's address. */
  AddVoter: 0,
  /** Adds a nonvoter, or changes the address of any server; a voter stays a voter. */
  AddNonvoter: 1,
  /** Takes a server's vote; does nothing if the server does not exist. */
  DemoteVoter: 2,
  /** Removes a server; does nothing if it does not exist. */
  RemoveServer: 3,
  /** Promotes a staging server to voter; changes no other. */
  Promote: 4,
  /** Deprecated name of AddVoter. */
  AddStaging: 0,
} as const);
/** One of the numbers of {@link ConfigurationChangeCommand}. Go: `ConfigurationChangeCommand`. */
export type ConfigurationChangeCommand =
  (typeof ConfigurationChangeCommand)[keyof typeof ConfigurationChangeCommand];

const commandNames = ['AddVoter', 'AddNonvoter', 'DemoteVoter', 'RemoveServer', 'Promote'] as const;

/** A change by its name, such as "AddVoter". Go: `ConfigurationChangeCommand.String`. */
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
  /** The leader checks neither a new server nor the voters that remain. Beyond Go. */
  readonly unchecked?: boolean;
}

/** The server called `id`, if it is in the configuration. */
export function serverOf(configuration: Configuration, id: ServerID): Server | undefined {
  return configuration.servers.find((server) => server.id === id);
}

/** True when the configuration has the server as a voter. */
export function hasVote(configuration: Configuration, id: ServerID): boolean {
  return serverOf(configuration, id)?.suffrage === ServerSuffrage.Voter;
}

/** True when the configuration has the server at all. */
export function inConfiguration(configuration: Configuration, id: ServerID): boolean {
  return serverOf(configuration, id) !== undefined;
}

/** The servers with a vote. */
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
  for (const { id, address, suffrage } of configuration.servers) {
    if (id === '') throw invalid('empty ID in configuration', all());
    if (address === '') throw invalid('empty address in configuration', all());
    if (ids.has(id)) throw invalid('found duplicate ID in configuration', id);
    ids.add(id);
    if (addresses.has(address)) throw invalid('found duplicate address in configuration', address);
    addresses.add(address);
    if (suffrage === ServerSuffrage.Voter) voters += 1;
  }
  if (voters === 0) throw invalid('need at least one voter in configuration', all());
}

/** The servers after a change. */
function changedServers(servers: readonly Server[], change: ConfigurationChange): Server[] {
  const { command, serverID: id, serverAddress: address } = change;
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
 * The configuration after a change. Throws if `prevIndex` is outdated or the result is invalid. A
 * change without effect is allowed, as in Go. Go: `nextConfiguration`.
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
  const next = new Configuration(changedServers(current.servers, change));
  const { length } = next.servers;
  if (length > MAX_SERVERS && length > current.servers.length) {
    const text = `expected at most ${MAX_SERVERS} servers in a configuration, got ${length}`;
    throw new RaftError('ERR_INVALID_CONFIGURATION', text);
  }
  checkConfiguration(next);
  return next;
}

/** A server as Go's log lines name a peer: `{Voter a 10.0.0.1:7400}`. */
export function formatPeer({ suffrage, id, address }: Server): string {
  return `{${serverSuffrageToString(suffrage)} ${id} ${address}}`;
}

/** {@link formatPeer} for the member with this id; the id alone when there is none any more. */
export function formatMember(configuration: Configuration, id: ServerID): string {
  const server = serverOf(configuration, id);
  return server === undefined ? id : formatPeer(server);
}

/** Servers as Go's `%+v` prints them: `[{Suffrage:Voter ID:a Address:b} …]`. */
export function formatServers(servers: readonly Server[]): string {
  const inside = servers.map(
    ({ suffrage, id, address }) =>
      `{Suffrage:${serverSuffrageToString(suffrage)} ID:${id} Address:${address}}`,
  );
  return `[${inside.join(' ')}]`;
}

/** A configuration as Go's `%+v` prints it. */
export function formatConfiguration(configuration: Configuration): string {
  return `{Servers:${formatServers(configuration.servers)}}`;
}
