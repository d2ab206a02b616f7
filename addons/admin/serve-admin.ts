import { Raft } from '../../index.ts';
import { throwInvalid } from '../../internal/checks.ts';
import { clockOf, loggerOf } from '../../raft/internal.ts';
import { canShare, type Protocol } from '../../transport/portable.ts';
import { EMPTY_STATUS } from './empty-status.ts';
import { warnIfExposed } from './exposed-port.ts';
import { PROTOCOL_HEADER } from './protocol/frames.ts';
import { type RequestLimits, RequestServer } from './protocol/request-server.ts';
import { AdminServer } from './requests/admin-server.ts';
import type { AdminTarget } from './requests/request.ts';
import { NodeMonitor } from './signals/monitor.ts';

const MIB = 1024 * 1024;
const LIMITS: RequestLimits = {
  connections: 512,
  incompleteBytes: 64 * MIB,
  // Start one request per event loop iteration, so that admin traffic cannot starve Raft.
  startedAtOnce: 1,
  pendingRequests: 128,
  pendingRequestBytes: 4 * MIB,
};

/** Serves the admin API on the Raft port of a node that is not a replica. */
export function adminProtocol(target: Omit<AdminTarget, 'dialer'>): Protocol {
  return {
    header: PROTOCOL_HEADER,
    serve(layer, raft) {
      warnIfExposed(layer, target.logger);
      const admin = new AdminServer({
        ...target,
        dialer: { requests: layer.dial, raft: raft.dial },
      });
      const server = new RequestServer({
        layer,
        clock: target.clock,
        logger: target.logger,
        limits: LIMITS,
        maxRequestBytes: (kind) => admin.maxRequestBytes(kind),
        screen: (kind, sizeBytes, stream) => admin.screen(kind, sizeBytes, stream),
        handle: (kind, body, stream) => admin.handle(kind, body, stream),
      });
      return {
        closeConnections: () => server.closeConnections(),
        close: async () => void (await Promise.all([server.close(), admin.close()])),
      };
    },
  };
}

/**
 * Enables the admin API, health gauges and state-change logging until the node stops. Call it right
 * after `newRaft`; replicas do this automatically. No Go equivalent.
 *
 * - The Raft port accepts requests from the `quorate` CLI; see SECURITY.md for access control.
 *   `QUORATE_ADMIN_TOKEN` is read once, during this call. The API requires a `NetworkTransport`:
 *   with any other transport, the node logs a warning and enables only gauges and logging.
 * - Gauges such as `raft.has_leader` are registered on the node's meter.
 * - Each state change is logged once, for example "b is the leader", and hashicorp/raft's
 *   repetitive messages are limited to one per minute.
 *
 * Throws `ERR_INVALID_ARGUMENT` if `raft` was not created by `newRaft`, or if called twice for the
 * same node.
 *
 * @example
 * ```ts
 * import { defaultConfig, newRaft } from 'quorate';
 * import { serveAdmin } from 'quorate/admin';
 * import { newInmemSnapshotStore } from 'quorate/snapshot';
 * import { newInmemStore } from 'quorate/store';
 * import { MockFSM } from 'quorate/testing';
 * import { newTCPTransport } from 'quorate/transport';
 *
 * const store = newInmemStore();
 * const snaps = newInmemSnapshotStore();
 * const transport = await newTCPTransport('127.0.0.1:0', null, 3, 10_000);
 * const config = { ...defaultConfig(), localID: 'a', logLevel: 'ERROR' as const };
 * const raft = await newRaft(config, new MockFSM(), store, store, snaps, transport);
 * serveAdmin(raft); // `quorate status` can now inspect this node
 * await raft.shutdown();
 * ```
 */
export function serveAdmin(raft: Raft): void {
  if (!Raft.is(raft)) throwInvalid('raft', 'the node that newRaft() resolves with', raft);
  const { config, logs, snaps: snapshots, trans: transport } = raft.access.dependencies;
  const logger = loggerOf(config);
  const clock = clockOf(config);
  const monitor = new NodeMonitor(config, logger);
  monitor.watch(raft);
  if (!canShare(transport)) {
    return logger.warn({}, 'the quorate CLI cannot reach this node: it has no NetworkTransport');
  }
  const node = {
    status: () => ({ ...EMPTY_STATUS, ...raft.status() }),
    progress: () => monitor.progress(),
    raft: () => raft,
  };
  transport.share(adminProtocol({ ...node, logs, snapshots, transport, logger, clock }));
}
