import type { Logger } from '../../internal/log/logger.ts';
import type { Clock } from '../../internal/time/clock.ts';
import type { RPC, ServerAddressProvider } from '../../raft/ports/transport.ts';
import type { StreamLayer } from '../stream/stream-layer.ts';
import type { TransportLimits } from '../transport-limits.ts';

/**
 * The time limit for sending a snapshot is one `timeout` for every 256 KiB. Go:
 * `DefaultTimeoutScale`.
 */
export const DefaultTimeoutScale = 256 * 1024;
/**
 * Go's default for requests in flight in one pipeline: 2. The default here is 32; this constant is
 * only for code that names it. Go: `DefaultMaxRPCsInFlight`.
 */
export const DefaultMaxRPCsInFlight = 2;

/**
 * Default for requests in flight in one pipeline. More than in Go, because a follower here writes
 * all requests that have arrived to its disk at once.
 */
export const DEFAULT_RPCS_IN_FLIGHT = 32;

/** Options of a {@link NetworkTransport}. Go: `NetworkTransportConfig`. */
export interface NetworkTransportConfig {
  /** Looks up the address of a server for each new connection. */
  serverAddressProvider?: ServerAddressProvider;
  /** Default: the logger of the node. */
  logger?: Logger;
  /** Listens, and opens connections. */
  stream: StreamLayer;
  /**
   * Beyond Go: the first byte of every connection, 0 to 255, for servers whose Raft port also
   * carries other protocols: 1 for rqlite and Consul, 2 for Nomad. Default: none.
   */
  header?: number;
  /** Idle connections kept for each peer; 0 keeps none. */
  maxPool: number;
  /** Requests in flight in one pipeline; 0 means 32 (in Go 2), 1 turns pipelines off. */
  maxRPCsInFlight?: number;
  /** Time limit for a call, in milliseconds, longer for large snapshots; 0 for none. */
  timeout: number;
  /** Writes times in the form of go-msgpack 1.1.5; both forms are always understood. */
  msgpackUseNewTimeFormat?: boolean;
  /** @internal Where time comes from. Default: the machine. */
  clock?: Clock;
  /** @internal True if no other protocol will share `stream`, which then needs no `Mux`. */
  exclusive?: boolean;
  /** @internal Limits on incoming connections and requests. */
  limits?: TransportLimits;
  /**
   * @internal Asked for each InstallSnapshot. A handler that it returns gets the request in place
   * of the consumer.
   */
  snapshotHandler?: () => ((rpc: RPC) => void) | null;
}
