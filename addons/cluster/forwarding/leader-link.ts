import type { LeaderInfo, ServerAddress } from '../../../index.ts';
import { onAbort } from '../../../internal/abort.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { MAX_TIMER_DELAY_MS } from '../../../internal/time/clock.ts';
import { assertArray } from '../../../internal/validators.ts';
import { asError, hasCode } from '../../../raft/internal.ts';
import { RequestClient } from '../../admin/protocol/request-client.ts';
import { DialError } from '../../admin/requests/admin-client.ts';
import { decodeBody, encodeBody } from '../../admin/requests/bodies.ts';
import type { AdminRequest } from '../../admin/requests/request.ts';
import { withLivenessCheck } from '../../forwarding/leader.ts';
import { detectingUnsupported, UnsupportedServerError } from '../call-once.ts';
import { addresseeOf, dialAddress, type LocalServer } from '../local-server.ts';
import {
  type Addressee,
  APPLY,
  CALL,
  CANCEL,
  HELLO,
  META,
  READ_INDEX,
  REQUEST_TIMEOUT_MS,
} from '../requests.ts';
import {
  type CommandResult,
  decodeResult,
  decodeResults,
  encodeBatch,
  MAX_BATCH_COMMANDS,
} from './batch-format.ts';

/** How long calls fail without asking again. A Go server logs an error for every greeting. */
const UNSUPPORTED_MS = 1000;

/** The connection to the leader of one term. */
export class LeaderLink {
  readonly leader: LeaderInfo;
  /** Resolves once the leader has shown that it accepts forwarded calls. */
  readonly greeted: Promise<void>;
  /** The leader's limit; `null` until {@link greeted} resolves. */
  maxCommandSize: number | null = null;
  readonly #local: LocalServer;
  readonly #term: number;
  readonly #clusterID: string;
  readonly #address: ServerAddress;
  readonly #addressee: Uint8Array;
  readonly #client: RequestClient;
  readonly #retired = new AbortController();
  readonly #closed: PromiseWithResolvers<void> = Promise.withResolvers();
  #unsupportedUntilMs: number | null = null;
  #meta: Promise<Uint8Array | null> | null = null;
  /** True once this leader has answered a greeting in this term, over any link. */
  #isSupported: boolean;
  #acceptsCalls: Promise<void> | null = null;
  #batches = 0;
  /** The unanswered batches of commands and of calls. */
  #requests = 0;
  #idle: PromiseWithResolvers<void> | null = null;

  /** @param previous the link before this one, if any */
  constructor(local: LocalServer, leader: LeaderInfo, previous: LeaderLink | null) {
    const { raft, dialer, clock } = local;
    this.leader = leader;
    this.#local = local;
    this.#term = raft.currentTerm();
    this.#clusterID = raft.clusterID();
    this.#address = dialAddress(local, leader);
    this.#addressee = encodeBody(addresseeOf(local, leader));
    this.#client = new RequestClient({
      layer: {
        dial: (...target) =>
          dialer
            .requests(...target)
            .catch((error) => Promise.reject(new DialError(asError(error)))),
      },
      clock,
      multipart: { kind: APPLY.kind, maxParts: MAX_BATCH_COMMANDS },
      noResponseHint: 'The leader may have stopped',
    });
    this.#isSupported = previous ? previous.#isSupported && previous.#isFor(leader) : false;
    this.greeted = this.#greet();
    this.greeted.catch(() => {});
  }

  /** Resolves when the link is retired, and its last write has finished. */
  get closed(): Promise<void> {
    return this.#closed.promise;
  }

  /** True while a write or a call awaits its response. */
  get isBusy(): boolean {
    return this.#requests > 0;
  }

  /** The number of batches of commands that await a response. */
  get batches(): number {
    return this.#batches;
  }

  /** True if new calls for this leader may use the link. */
  serves(leader: LeaderInfo): boolean {
    const { clock } = this.#local;
    if (this.#retired.signal.aborted) return false;
    if (this.#unsupportedUntilMs !== null && clock.monotonicMs() >= this.#unsupportedUntilMs) {
      return false;
    }
    return this.#isFor(leader);
  }

  #isFor({ id, address }: LeaderInfo): boolean {
    const { raft } = this.#local;
    const isSame = id === this.leader.id && address === this.leader.address;
    return isSame && raft.currentTerm() === this.#term && raft.clusterID() === this.#clusterID;
  }

  /** Sends commands. Call it only after the greeting, and only within the leader's size limit. */
  async apply(commands: readonly (Uint8Array | null)[]): Promise<CommandResult[]> {
    const body = encodeBatch(this.#addressee, commands);
    this.#batches += 1;
    try {
      // Commands may take as long as their callers allow, while the leader answers the pings.
      const sent = this.#client.call(this.#address, APPLY.kind, body, MAX_TIMER_DELAY_MS);
      return await this.#track(sent, (parts) => decodeResults(parts, commands.length));
    } finally {
      this.#batches -= 1;
    }
  }

  /** Resolves if the leader knows calls. An older one would close the connection on a large batch. */
  greetForCalls(): Promise<void> {
    this.#acceptsCalls ??= this.greeted
      .then(() => this.#untilRetired(this.cancel([])))
      .catch((error: unknown) => {
        if (!hasCode(error, 'ERR_UNKNOWN_REQUEST')) this.#acceptsCalls = null;
        if (this.#acceptsCalls === null) throw error;
        const text = `the leader ${this.leader.id} runs a release of quorate without calls`;
        throw new RaftError('ERR_UNKNOWN_REQUEST', text);
      });
    return this.#acceptsCalls;
  }

  /** Sends calls, whose IDs count up from `firstID`. Resolves after the last results. */
  call(
    firstID: number,
    calls: (Uint8Array | null)[],
    receive: (results: CommandResult[]) => void,
  ): Promise<void> {
    const head = encodeBody({ ...addresseeOf(this.#local, this.leader), firstID });
    const read = (part: unknown) => receive(assertArray('results', part).map(decodeResult));
    return this.#track(
      this.#client.stream(this.#address, CALL.kind, encodeBatch(head, calls), read),
      read,
    );
  }

  /** Tells the leader that these calls' callers have given up. */
  async cancel(ids: readonly number[]): Promise<void> {
    await this.#client.call(this.#address, CANCEL.kind, encodeBody(ids), REQUEST_TIMEOUT_MS);
  }

  /** Asks for a read index. */
  async readIndex(): Promise<number> {
    await this.greeted;
    return await this.#untilRetired(this.#call(READ_INDEX));
  }

  /** Asks once for the leader's `meta`. Resolves with `null` if it does not know the request. */
  meta(): Promise<Uint8Array | null> {
    this.#meta ??= this.greeted
      .then(() => this.#untilRetired(this.#call(META)))
      .catch((error: unknown) => {
        if (error instanceof UnsupportedServerError || hasCode(error, 'ERR_UNKNOWN_REQUEST'))
          return null;
        this.#meta = null;
        throw error;
      });
    return this.#meta;
  }

  /**
   * Fails the pending reads, so that they can try the next leader. Writes cannot: they keep waiting
   * for this one.
   */
  retire(reason: Error): void {
    this.#retired.abort(reason);
    this.#closeIfDone();
  }

  /** Closes the connection, even if that leaves writes in doubt. */
  async close(reason: Error): Promise<void> {
    this.#retired.abort(reason);
    await this.#client.close();
    this.#closed.resolve();
  }

  async #greet(): Promise<void> {
    const { signal } = this.#retired;
    const hello = () => this.#call(HELLO);
    try {
      this.maxCommandSize = await this.#untilRetired(
        this.#isSupported
          ? hello()
          : detectingUnsupported(this.#local, this.#address, signal, hello),
      );
      this.#isSupported = true;
    } catch (error) {
      if (error instanceof UnsupportedServerError) {
        this.#unsupportedUntilMs = this.#local.clock.monotonicMs() + UNSUPPORTED_MS;
      } else this.retire(asError(error));
      throw error;
    }
  }

  async #call<T>({ kind, name, readResult }: AdminRequest<Addressee, T>): Promise<T> {
    const body = await this.#client.call(this.#address, kind, this.#addressee, REQUEST_TIMEOUT_MS);
    return decodeBody(name, body, readResult);
  }

  #untilRetired<T>(request: Promise<T>): Promise<T> {
    const { signal } = this.#retired;
    return new Promise((resolve, reject) => {
      if (signal.aborted) reject(signal.reason);
      const stopListening = onAbort(signal, () => reject(signal.reason));
      void request.then(resolve, reject).then(stopListening);
    });
  }

  /** Keeps the connection open and checked until `request` has been answered. */
  async #track<T>(request: Promise<unknown>, read: (body: unknown) => T): Promise<T> {
    this.#requests += 1;
    if (this.#requests === 1) this.#checkLivenessUntilIdle();
    try {
      return read(await request);
    } catch (error) {
      if (!hasCode(error, 'ERR_NOT_LEADER')) this.retire(asError(error));
      throw error;
    } finally {
      this.#requests -= 1;
      if (this.#requests === 0) this.#idle?.resolve();
      this.#closeIfDone();
    }
  }

  #checkLivenessUntilIdle(): void {
    const idle = Promise.withResolvers<void>();
    this.#idle = idle;
    void withLivenessCheck(
      this.#local.clock,
      () => this.#call(HELLO),
      () => idle.promise,
    );
  }

  #closeIfDone(): void {
    const { aborted, reason } = this.#retired.signal;
    if (aborted && !this.isBusy) void this.close(reason);
  }
}
