import type { Logger } from '../../internal/log/logger.ts';
import type { Clock } from '../../internal/time/clock.ts';
import type { RPC, ServerAddressProvider } from '../../raft/ports/transport.ts';
import type { StreamLayer } from '../stream/stream-layer.ts';
import type { TransportLimits } from '../transport-limits.ts';

/**
 * The default `timeoutScale` in bytes: a large transfer is allowed one `timeout` per 256 KiB.
 * Go: `DefaultTimeoutScale`.
 */
export const DefaultTimeoutScale = 256 * 1024;
/**
 * Go's default pipeline depth, exported only for API compatibility. This package defaults to 32
 * in-flight requests instead. Go: `DefaultMaxRPCsInFlight`.
 */
export const DefaultMaxRPCsInFlight = 2;

/**
 * Default pipeline depth. Higher than Go's because our followers batch all pending requests into
 * one disk write.
 */
export const DEFAULT_RPCS_IN_FLIGHT = 32;

/** Options for a {@link NetworkTransport}. Go: `NetworkTransportConfig`. */
export interface NetworkTransportConfig {
  /** Looks up the address of a server for each new connection, and periodically for each voter. */
  serverAddressProvider?: ServerAddressProvider;
  /** Receives the transport's log messages. Default: the node's logger. */
  logger?: Logger;
  /** The stream layer that accepts and dials connections. */
  stream: StreamLayer;
  /**
   * A byte (0 to 255) that prefixes every connection, for peers that multiplex other protocols on
   * their Raft port: 1 for rqlite and Consul, 2 for Nomad. Default: none. No Go equivalent.
   */
  header?: number;
  /** The maximum number of idle connections per peer; 0 disables pooling. */
  maxPool: number;
  /**
   * The maximum number of in-flight requests per pipeline. 0 selects the default of 32 (2 in Go),
   * and 1 disables pipelining.
   */
  maxRPCsInFlight?: number;
  /**
   * The RPC timeout in milliseconds, scaled up for large snapshots and entries. At most 1 day, which
   * rules out Go's nanoseconds. For no limit, pass 0, `Infinity` or 2^31 - 1.
   */
  timeout: number;
  /**
   * Encodes timestamps in the go-msgpack 1.1.5 format. Both formats are always accepted when
   * decoding. Default: false.
   */
  msgpackUseNewTimeFormat?: boolean;
  /** @internal The time source. Default: the system clock. */
  clock?: Clock;
  /** @internal True if no other protocol will share `stream`, which then needs no `Mux`. */
  exclusive?: boolean;
  /** @internal Limits on incoming connections and requests. */
  limits?: TransportLimits;
  /**
   * @internal Called for each InstallSnapshot. If it returns a handler, the request goes to that
   *   handler instead of the consumer.
   */
  snapshotHandler?: () => ((rpc: RPC) => void) | null;
}
