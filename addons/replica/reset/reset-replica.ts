import { checkMethods, checkObject, invalidConfig } from '../../../internal/checks.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import {
  assertNonEmptyString,
  assertString,
  listOf,
  optional,
  recordOf,
} from '../../../internal/validators.ts';
import { isDurableStorage } from '../../../raft/internal.ts';
import type { StreamLayer, TLSOptions } from '../../../transport/index.ts';
import { newTCPStreamLayer } from '../../../transport/internal.ts';
import { readTLS } from '../../../transport/portable.ts';
import { readStore, readStream } from '../arguments/replica-options.ts';
import { DurableMapMachine } from '../map/disk/durable-map-machine.ts';
import { type Machine, machineOf } from '../map/replicated-map.ts';
import type { ReplicaStore } from '../options.ts';
import { isBootstrapIncomplete } from './incomplete-bootstrap.ts';

/**
 * Options for {@link resetReplica}. Extra keys are ignored, so `startReplica` options work.
 *
 * @experimental
 */
export interface ResetOptions {
  /** The replica's server ID. Default: the ID stored in its data. */
  readonly id?: string | undefined;
  /** The replica's data directory. */
  readonly data?: string | undefined;
  /** An open store to use instead of `data`. It is left open. Requires `moveAside`. */
  readonly store?: ReplicaStore | undefined;
  /** Called if the reset is allowed. It must atomically move or delete all data in `store`. */
  readonly moveAside?: (() => unknown) | undefined;
  /** The replica's state machine. If it is a `durableMap`, its files are moved too. */
  readonly machine?: Machine | undefined;
  /** The replica's additional state machines. */
  readonly machines?: Readonly<Record<string, Machine>> | undefined;
  /** Replicas to query in addition to the members listed in the stored data. */
  readonly peers?: Readonly<Record<string, string>> | undefined;
  /** The addresses of further replicas to query. */
  readonly join?: readonly string[] | undefined;
  /**
   * The replica's certificates. Without them, a non-loopback leader needs `QUORATE_ADMIN_TOKEN`.
   */
  readonly tls?: TLSOptions | undefined;
  /** An open stream layer to use instead of `tls` for reaching other replicas. It is left open. */
  readonly stream?: StreamLayer | undefined;
  /**
   * The cluster ID, as shown in the rejection error. Setting it skips the leader's confirmation, so
   * **writes may be lost**.
   */
  readonly acceptDataLoss?: string | undefined;
}

/**
 * The result of {@link resetReplica}.
 *
 * @experimental
 */
export interface ResetReport {
  /** A short explanation of why the reset was allowed. */
  readonly reason: string;
  /** The directories that the old files were moved to. They are never deleted automatically. */
  readonly movedTo: readonly string[];
  /**
   * The `DurableMachine`s whose databases you must empty before restarting; `''` is the main one.
   */
  readonly databases: readonly string[];
}

/** Opens a stream layer for dialing. It has to listen, but never accepts connections. */
async function openStreamLayer(tls: unknown): Promise<StreamLayer> {
  if (tls === undefined) return newTCPStreamLayer('127.0.0.1:0', null);
  const options = { logger: silentLogger, ...readTLS('tls', tls) };
  const { newTLSStreamLayer } = await import('../../../transport/stream/tls-stream-layer.ts');
  return newTLSStreamLayer('127.0.0.1:0', null, options, 'client');
}

/**
 * Clears a stopped replica's data, like `quorate reset`, so that it resyncs from the cluster on its
 * next start. The files are moved to the `aside` subdirectory.
 *
 * A reset is allowed only if the leader confirms that a majority has the data without this replica,
 * if the data is intact and its cluster never finished bootstrapping, or with `acceptDataLoss`. See
 * docs/replicas/disaster-recovery.md#reset-a-replica-from-code.
 *
 * A reset that the leader confirms also removes the member, so that the empty replica can join.
 * After any other reset, a replica that is still a voter waits until you remove it. Reset only the
 * member's own data: with a copy, this would remove the original if it is stopped.
 *
 * @experimental
 * @returns rejects without moving anything with `ERR_RESET_REJECTED`, which gives the reason and
 *   remedy; `ERR_STORE_LOCKED` if the replica is running; or `ERR_INVALID_ARGUMENT` or
 *   `ERR_INVALID_CONFIG` for invalid options. After an I/O error, call it again
 */
export async function resetReplica(options: ResetOptions): Promise<ResetReport> {
  checkObject('options', 'ResetOptions', options);
  const { id = '', peers = {}, join = [], acceptDataLoss = '', tls, machine, machines } = options;
  const data = optional(assertNonEmptyString)('data', options.data);
  const store = optional(readStore)('store', options.store);
  if ((data === undefined) === (store === undefined)) {
    throw invalidConfig(
      `exactly one of options.data and options.store must be set, got ${data === undefined ? 'neither' : 'both'}`,
    );
  }
  if (store !== undefined) checkMethods('options', options, ['moveAside']);
  const peerAddresses = Object.values(
    recordOf(assertNonEmptyString, assertNonEmptyString)('peers', peers),
  );
  const addresses = [...peerAddresses, ...listOf(assertNonEmptyString)('join', join)];
  const request = {
    id: assertString('id', id),
    acceptDataLoss: assertString('acceptDataLoss', acceptDataLoss),
    addresses,
  };
  const maps: string[] = [];
  const databases: string[] = [];
  for (const [name, given] of Object.entries({ '': machine, ...machines })) {
    const one = machineOf(given);
    if (one instanceof DurableMapMachine) maps.push(one.path);
    else if (isDurableStorage(one)) databases.push(name);
  }
  const files = await import('../../admin/reset/reset-directory.ts');
  const stream = optional(readStream)('stream', options.stream) ?? (await openStreamLayer(tls));
  try {
    if (store === undefined) {
      const { withAdminClient } = await import('../../admin/reset/with-admin-client.ts');
      const done = await withAdminClient(stream, systemClock, (ask) =>
        files.resetDirectory(data ?? '', maps, {
          ...request,
          ask,
          isClosed: isBootstrapIncomplete,
        }),
      );
      return { ...done, databases };
    }
    const nonEmptyMaps = await files.nonEmptyMapDirectories(maps);
    const movedTo: string[] = [];
    const moveAside = async (): Promise<void> => {
      movedTo.push(...(await files.resetMaps(nonEmptyMaps)));
      await options.moveAside?.();
    };
    const { resetStore } = await import('./reset-store.ts');
    const reason = await resetStore({
      ...request,
      store,
      moveAside,
      hasMaps: nonEmptyMaps.length > 0,
      stream,
      clock: systemClock,
    });
    return { reason: reason ?? files.ALREADY_EMPTY.reason, movedTo, databases };
  } finally {
    if (stream !== options.stream) await stream.close();
  }
}
