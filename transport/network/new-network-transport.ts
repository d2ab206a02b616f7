import type { LineOutput } from '../../internal/log/line-logger.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { loggerOf } from '../loggers.ts';
import type { StreamLayer } from '../stream/stream-layer.ts';
import { NetworkTransport } from './network-transport.ts';
import type { NetworkTransportConfig } from './network-transport-config.ts';

/**
 * A transport over any stream layer. Throws `ERR_INVALID_CONFIG` for a bad number.
 * Go: `NewNetworkTransportWithConfig`.
 */
export function newNetworkTransportWithConfig(config: NetworkTransportConfig): NetworkTransport {
  return new NetworkTransport(config);
}

/**
 * A transport over any stream layer. Throws `ERR_INVALID_CONFIG` for a bad number.
 *
 * @param stream listens and dials; the transport closes it
 * @param maxPool idle connections kept for each peer, 0 or more
 * @param timeout limit for a call, in milliseconds; 0 for none
 * @param log a logger, or where its lines go; when absent, the logger of the node
 *
 * Go: `NewNetworkTransport` and `NewNetworkTransportWithLogger`.
 */
export function newNetworkTransport(
  stream: StreamLayer,
  maxPool: number,
  timeout: number,
  log?: Logger | LineOutput | null,
): NetworkTransport {
  return new NetworkTransport({ stream, maxPool, timeout, ...loggerOf(log) });
}

/** A transport over a stream layer that was made for it, and that is closed if this throws. */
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
 * {@link newNetworkTransport} with a logger, and its errors. Go: `NewNetworkTransportWithLogger`.
 */
export function newNetworkTransportWithLogger(
  stream: StreamLayer,
  maxPool: number,
  timeout: number,
  logger: Logger,
): NetworkTransport {
  return new NetworkTransport({ stream, maxPool, timeout, logger });
}
