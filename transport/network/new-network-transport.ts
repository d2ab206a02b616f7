import type { LineOutput } from '../../internal/log/log-output.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { toLoggerOption } from '../loggers.ts';
import type { StreamLayer } from '../stream/stream-layer.ts';
import { NetworkTransport } from './network-transport.ts';
import type { NetworkTransportConfig } from './network-transport-config.ts';

/**
 * Creates a transport from a config. Throws `ERR_INVALID_CONFIG` for an invalid numeric option.
 * Go: `NewNetworkTransportWithConfig`.
 */
export function newNetworkTransportWithConfig(config: NetworkTransportConfig): NetworkTransport {
  return new NetworkTransport(config);
}

/**
 * Creates a transport over a stream layer. Throws `ERR_INVALID_CONFIG` if `maxPool` or `timeout` is
 * invalid.
 *
 * @param stream the stream layer, which is closed with the transport
 * @param maxPool maximum idle connections per peer; 0 disables pooling
 * @param timeout RPC timeout in milliseconds; 0 disables it
 * @param log a logger or an output stream for log lines; defaults to the node's logger
 *
 * Go: `NewNetworkTransport` and `NewNetworkTransportWithLogger`.
 */
export function newNetworkTransport(
  stream: StreamLayer,
  maxPool: number,
  timeout: number,
  log?: Logger | LineOutput | null,
): NetworkTransport {
  return new NetworkTransport({ stream, maxPool, timeout, ...toLoggerOption(log) });
}

/** Creates a transport that owns `stream`, and closes `stream` if construction fails. */
export async function newTransportOver(
  stream: StreamLayer,
  config: Omit<NetworkTransportConfig, 'stream'>,
): Promise<NetworkTransport> {
  try {
    return new NetworkTransport({ ...config, stream });
  } catch (error) {
    await stream.close();
    throw error;
  }
}

/**
 * Creates a transport like {@link newNetworkTransport}, but requires a logger. Throws the same
 * errors. Go: `NewNetworkTransportWithLogger`.
 */
export function newNetworkTransportWithLogger(
  stream: StreamLayer,
  maxPool: number,
  timeout: number,
  logger: Logger,
): NetworkTransport {
  return new NetworkTransport({ stream, maxPool, timeout, logger });
}
