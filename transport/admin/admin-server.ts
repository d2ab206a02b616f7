import { RaftError } from '../../internal/raft-error.ts';
import type { ConnectionLimiter } from '../network/connection-limiter.ts';
import { AnsweringConnection } from '../requests/request-server.ts';
import type { StreamConnection } from '../stream/stream-layer.ts';
import { backupHandlers } from './backup.ts';
import { compareHandlers } from './compare.ts';
import { membersHandlers } from './members.ts';
import { logHandlers } from './read-log.ts';
import type { AdminTarget, Handler } from './request.ts';
import { restoreHandlers } from './restore.ts';
import { statusHandlers } from './status.ts';
import { StreamSlot } from './stream-slot.ts';
import { takeSnapshotHandler } from './take-snapshot.ts';

const DEFAULT_MAX_BYTES = 4096;
/** One request at a time, so that a caller leaves the node time for its own work. */
const LIMITS = { startedAtOnce: 1, unanswered: 1, unansweredBytes: DEFAULT_MAX_BYTES };

/** Answers an operator's requests. */
export class AdminServer {
  readonly #target: AdminTarget;
  readonly #handlers: ReadonlyMap<number, Handler>;
  readonly #slot: StreamSlot;

  /** @param more handlers of a replica, which replace those of a plain node of the same kind */
  constructor(target: AdminTarget, more: readonly Handler[] = []) {
    this.#target = target;
    this.#slot = new StreamSlot(target.clock);
    const handlers = [
      ...statusHandlers(target),
      ...membersHandlers(target),
      takeSnapshotHandler(target),
      ...backupHandlers(target, this.#slot),
      ...restoreHandlers(target, this.#slot),
      ...compareHandlers(target),
      ...logHandlers(target),
      // What a replica does otherwise.
      ...more,
    ];
    this.#handlers = new Map(handlers.map((handler) => [handler.kind, handler]));
  }

  /** The largest request of a kind, in bytes. */
  maxRequestBytes(kind: number): number {
    return this.#handlers.get(kind)?.maxBytes ?? DEFAULT_MAX_BYTES;
  }

  /** Answers a request that has arrived on `stream`. */
  async handle(kind: number, body: unknown, stream: StreamConnection): Promise<unknown> {
    const handler = this.#handlers.get(kind);
    if (handler === undefined) {
      const what = this.#target.status().isReplica ? 'an older release' : 'a newRaft() node';
      const text = `expected a known request, got one of kind ${kind}: this is ${what}`;
      throw new RaftError('ERR_MALFORMED_MESSAGE', text);
    }
    return await handler.answer(body, { name: stream.remoteAddress });
  }

  /** Answers the requests of a started stream, for a node that is no replica. */
  serve(stream: StreamConnection, limiter: ConnectionLimiter): AnsweringConnection {
    const { clock, logger } = this.#target;
    const handle = this.handle.bind(this);
    const maxRequestBytes = this.maxRequestBytes.bind(this);
    const options = { clock, logger, handle, maxRequestBytes, limits: LIMITS };
    return new AnsweringConnection(stream, options, limiter);
  }

  /** Releases what requests have left open. */
  async close(): Promise<void> {
    await this.#slot.close();
  }
}
