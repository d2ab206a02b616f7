import { ComponentLogger } from '../internal/log/component-logger.ts';
import { newDefaultLogger } from '../internal/log/default-logger.ts';
import type { LineOutput } from '../internal/log/log-output.ts';
import type { Logger } from '../internal/log/logger.ts';

/** Creates a transport's logger, which writes to `logger` or else to the node's logger. */
export function newNetLogger(logger: Logger | undefined): ComponentLogger {
  return new ComponentLogger('raft-net', logger);
}

/** Converts a logger or output stream to the `logger` field of a transport config. */
export function toLoggerOption(logger: Logger | LineOutput | null | undefined): {
  logger?: Logger;
} {
  if (logger === null || logger === undefined) return {};
  return { logger: 'write' in logger ? newDefaultLogger('raft-net', logger) : logger };
}
