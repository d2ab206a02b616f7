import type { Logger } from '../../../internal/log/logger.ts';
import { formatDuration } from '../../../internal/time/duration.ts';
import { asError } from '../../errors.ts';
import type { NodeContext } from '../shared/context.ts';
import { stallTimeoutMs } from '../shared/node-limits.ts';
import type { StallListener, WatchedOperation } from './watchdog.ts';

/** Warns about a stalled operation, and blames whichever it has waited for longer: disk or pool. */
export function logStall(logger: Logger, operation: WatchedOperation): void {
  const { what, waitedMs, queuedMs, timeoutMs } = operation;
  const fields = { call: what, time: formatDuration(Math.round(waitedMs)) };
  if (queuedMs > waitedMs / 2) {
    logger.warn(
      fields,
      'the Node.js thread pool is saturated, delaying store I/O: ' +
        'raise UV_THREADPOOL_SIZE, or run fewer concurrent crypto, zlib and fs calls',
    );
    return;
  }
  if (!Number.isFinite(timeoutMs)) return logger.warn(fields, 'disk operation is stalled');
  logger.warn(
    { ...fields, timeout: formatDuration(timeoutMs) },
    'disk operation is stalled, the node will stop if it times out',
  );
}

/** Logs a running node's stalls, and keeps the node from leading until they end. */
export function newStallListener(context: NodeContext): StallListener {
  const { node, dependencies } = context;
  const log = (write: (logger: Logger) => void): void => {
    try {
      write(node.logger);
    } catch (error) {
      context.fail(asError(error));
    }
  };
  return {
    thresholdMs: stallTimeoutMs(dependencies.config),
    onStalled(operation) {
      log((logger) => logStall(logger, operation));
      context.post({ kind: 'diskState', isStalled: true });
      const { leadership } = node;
      if (leadership === null || operation.waitedMs < operation.stepDownMs) return;
      context.stepPeer({ kind: 'diskStalled', leadership });
    },
    onResumed() {
      log((logger) => logger.info({}, 'disk operations are no longer stalled'));
      context.post({ kind: 'diskState', isStalled: false });
    },
  };
}
