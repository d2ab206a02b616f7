import { RaftError } from '../../../internal/raft-error.ts';
import { assertBytes } from '../../../internal/validators.ts';
import type { StreamConnection } from '../../../transport/index.ts';
import { isReader } from '../../../transport/portable.ts';
import { Comparisons } from '../compare/comparisons.ts';
import { backupHandlers, takeSnapshotHandler } from './backup.ts';
import { decodeBody, encodeBody } from './bodies.ts';
import { compareHandlers } from './compare.ts';
import { confirmResetHandler } from './confirm-reset.ts';
import { HealthChecker } from './health-check.ts';
import { membersHandlers } from './members.ts';
import { Authorizer, type KnownCaller } from './permissions.ts';
import { logHandlers } from './read-log.ts';
import { PROBE_KIND, RELAY_KIND, RELAYED_KIND, Relay, readRelay, readRelayed } from './relay.ts';
import type { AdminTarget, Handler } from './request.ts';
import { restoreHandlers } from './restore.ts';
import { PADDING_BYTES, STATUS, statusHandlers } from './status.ts';
import { StreamSlot } from './stream-slot.ts';
import { CHALLENGE_KIND, PROOF_KIND, tokenFromEnv } from './token.ts';

const DEFAULT_MAX_BYTES = 4096;
/** Space reserved for the fields that a member adds when it relays a request. */
const ENVELOPE_BYTES = 4096;
/** The largest request that needs only the `status` permission: a padded status request, relayed. */
const MAX_STATUS_BYTES = PADDING_BYTES + ENVELOPE_BYTES;

/** Serves the admin API. */
export class AdminServer {
  readonly #target: AdminTarget;
  readonly #handlers: ReadonlyMap<number, Handler>;
  readonly #slot: StreamSlot;
  readonly #authorizer: Authorizer;
  readonly #relay: Relay;
  readonly #healthChecker: HealthChecker;
  readonly #comparisons: Comparisons;

  /** @param overrides more handlers, which override the defaults of the same kind */
  constructor(target: AdminTarget, overrides: readonly Handler[] = []) {
    this.#target = target;
    this.#comparisons = new Comparisons(target.clock);
    this.#slot = new StreamSlot(target.clock);
    const token = tokenFromEnv();
    this.#authorizer = new Authorizer(token, target.logger, target.clock);
    this.#relay = new Relay(target, token);
    this.#healthChecker = new HealthChecker(target);
    const handlers = [
      ...statusHandlers(target),
      ...this.#healthChecker.handlers,
      ...membersHandlers(target),
      takeSnapshotHandler(target),
      confirmResetHandler(target),
      ...backupHandlers(target, this.#slot),
      ...restoreHandlers(target, this.#slot),
      ...compareHandlers(target, this.#comparisons),
      ...logHandlers(target),
      // Replica overrides come last so that they take precedence.
      ...overrides,
    ];
    this.#handlers = new Map(handlers.map((handler) => [handler.kind, handler]));
  }

  /** Returns the request size limit for a kind, in bytes. */
  maxRequestBytes(kind: number): number {
    if (kind === RELAY_KIND || kind === RELAYED_KIND) {
      const kinds = [...this.#handlers.keys()];
      return Math.max(...kinds.map((inner) => this.maxRequestBytes(inner))) + ENVELOPE_BYTES;
    }
    return this.#handlers.get(kind)?.maxBytes ?? DEFAULT_MAX_BYTES;
  }

  /**
   * Returns the permission error for a large request from a caller who may only view the status.
   * Closing the connection would not do: the CLI presents its token only after this error.
   */
  screen(kind: number, sizeBytes: number, stream: StreamConnection): Error | undefined {
    if (sizeBytes <= MAX_STATUS_BYTES) return undefined;
    if (this.#handlers.get(kind)?.permission === 'peer' && !isReader(stream)) return undefined;
    if (this.#authorizer.identifyCaller(stream).permission === 'admin') return undefined;
    return this.#authorizer.permissionError(this.#handlers.get(kind)?.name ?? 'relay', stream);
  }

  /** Authorizes and handles a request received on `stream`. */
  async handle(kind: number, body: unknown, stream: StreamConnection): Promise<unknown> {
    if (this.#target.isOff === true) {
      throw new RaftError(
        'ERR_PERMISSION_DENIED',
        'this replica is running, but its admin API is disabled (admin: false)',
      );
    }
    if (kind === CHALLENGE_KIND) return encodeBody(this.#authorizer.challenge(stream));
    if (kind === PROOF_KIND) {
      return encodeBody(
        await this.#authorizer.authenticate(stream, decodeBody('proof', body, assertBytes)),
      );
    }
    if (kind === RELAY_KIND) return await this.#relayRequest(body, stream);
    if (kind === RELAYED_KIND) return await this.#handleRelayed(body, stream);
    return await this.#dispatch(kind, body, this.#authorizer.identifyCaller(stream), stream);
  }

  /** Releases resources held by earlier requests. */
  async close(): Promise<void> {
    this.#comparisons.end();
    await Promise.all([this.#slot.close(), this.#relay.close(), this.#healthChecker.close()]);
  }

  #dispatch(kind: number, body: unknown, caller: KnownCaller, stream: StreamConnection) {
    const handler = this.#handlers.get(kind);
    if (handler === undefined) {
      const what = this.#target.status().isReplica ? 'an older release' : 'a newRaft() node';
      const text = `unknown request kind ${kind}: this server is ${what}`;
      throw new RaftError('ERR_UNKNOWN_REQUEST', text);
    }
    const { name, permission } = caller;
    const isAllowed =
      handler.permission === 'status' ||
      permission === 'admin' ||
      (handler.permission === 'peer' && !isReader(stream));
    if (!isAllowed) throw this.#authorizer.permissionError(handler.name, stream);
    return handler.handle(body, { name, permission, disconnected: stream.closed });
  }

  #relayRequest(body: unknown, stream: StreamConnection): Promise<Uint8Array> {
    const request = decodeBody('relay', body, readRelay);
    const caller = this.#authorizer.identifyCaller(stream);
    const handler = this.#handlers.get(request.kind);
    const isStatus = handler?.permission === 'status' || request.kind === PROBE_KIND;
    if (caller.permission !== 'admin' && !(isStatus && request.body.length <= DEFAULT_MAX_BYTES)) {
      throw this.#authorizer.permissionError(handler?.name ?? 'relay', stream);
    }
    return this.#relay.forward(request, caller);
  }

  /** Dispatches only to local handlers, so a request is never relayed twice. */
  #handleRelayed(body: unknown, stream: StreamConnection): Promise<unknown> {
    const request = decodeBody('relayed request', body, readRelayed);
    const maxBytes = this.maxRequestBytes(request.kind);
    if (request.body.length > maxBytes) {
      const text = `expected a request of at most ${maxBytes} bytes, got ${request.body.length}`;
      throw new RaftError('ERR_MALFORMED_MESSAGE', text);
    }
    const { id } = this.#target.status();
    const isStatus = this.#handlers.get(request.kind)?.permission === 'status';
    // Only a status says who has responded.
    if (request.kind !== STATUS.kind && request.id !== id) {
      throw new RaftError('ERR_PEER_ID_MISMATCH', `expected server ${request.id}, got ${id}`);
    }
    if (!isStatus && request.permission !== 'admin') {
      throw new RaftError(
        'ERR_PERMISSION_DENIED',
        'the caller only has permission to view the status',
      );
    }
    const member = this.#authorizer.identifyCaller(stream);
    const permission = request.permission === 'admin' ? member.permission : request.permission;
    const caller = { ...member, permission, name: `${request.caller} via ${member.name}` };
    return this.#dispatch(request.kind, request.body, caller, stream);
  }
}
