import type { Logger } from '../../internal/log/logger.ts';
import type { StreamLayer } from '../../transport/index.ts';

/** Warns if other machines can connect to `layer` without authentication. */
export function warnIfExposed(layer: StreamLayer, logger: Logger): void {
  if (layer.isExposed !== true) return;
  logger.warn(
    { address: layer.addr() },
    'listening without TLS on a non-loopback address: anyone who can connect can read and change ' +
      'all data (see docs/operations/tls.md)',
  );
}
