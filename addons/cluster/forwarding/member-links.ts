import type { LeaderInfo, ServerAddress } from '../../../index.ts';
import { onAbort } from '../../../internal/abort.ts';
import { asError, hasCode } from '../../../raft/internal.ts';
import { RequestClient } from '../../admin/protocol/request-client.ts';
import { DialError } from '../../admin/requests/admin-client.ts';
import { decodeBody, encodeBody } from '../../admin/requests/bodies.ts';
import { detectingUnsupported } from '../call-once.ts';
import { addresseeOf, dialAddress, type LocalServer } from '../local-server.ts';
import { META } from '../requests.ts';

/** The limit for a dial, and for a response. */
const TIMEOUT_MS = 2000;
/** How long a member that has used up a connection without answering is not asked again. */
const SKIP_MS = 1000;

/** Asks members for their `meta`, over one lasting connection to each. A closed one holds a port. */
export class MemberLinks {
  readonly #local: LocalServer;
  readonly #client: RequestClient;
  /** Shared by calls that overlap. */
  readonly #requests = new Map<string, Promise<Uint8Array | null>>();
  readonly #skippedUntilMs = new Map<string, number>();

  constructor(local: LocalServer) {
    const { dialer, clock, closing } = local;
    const dial = (address: ServerAddress, _: number, signal?: AbortSignal) =>
      dialer
        .requests(address, TIMEOUT_MS, signal)
        .catch((error) => Promise.reject(new DialError(asError(error))));
    this.#local = local;
    this.#client = new RequestClient({ layer: { dial }, clock });
    onAbort(closing, () => void this.#client.close());
  }

  /** Resolves with `null` if the member cannot tell. */
  meta(member: LeaderInfo): Promise<Uint8Array | null> {
    const { clock, closing } = this.#local;
    const address = dialAddress(this.#local, member);
    const key = `${address}\n${member.id}`;
    for (const [skipped, untilMs] of this.#skippedUntilMs) {
      if (untilMs <= clock.monotonicMs()) this.#skippedUntilMs.delete(skipped);
    }
    if (this.#skippedUntilMs.has(key)) return Promise.resolve(null);
    const ask = () =>
      detectingUnsupported(this.#local, address, closing, () => this.#ask(address, member));
    const request =
      this.#requests.get(key) ??
      ask()
        // The connection may have led to a process that has restarted, or to a name's last owner.
        .catch((error: unknown) => (isStale(error) ? ask() : Promise.reject(error)))
        .catch((error: unknown) => {
          const isSilent =
            error instanceof DialError
              ? error.isUnreachable
              : hasCode(error, 'ERR_TRANSPORT_TIMEOUT');
          if (!isSilent) this.#skippedUntilMs.set(key, clock.monotonicMs() + SKIP_MS);
          return null;
        })
        .finally(() => this.#requests.delete(key));
    this.#requests.set(key, request);
    return request;
  }

  async #ask(address: ServerAddress, member: LeaderInfo): Promise<Uint8Array> {
    const body = encodeBody(addresseeOf(this.#local, member));
    const response = await this.#client.call(address, META.kind, body, TIMEOUT_MS, member.id);
    return decodeBody(META.name, response, META.readResult);
  }
}

function isStale(error: unknown): boolean {
  return hasCode(error, 'ERR_CONNECTION_LOST') || hasCode(error, 'ERR_PEER_ID_MISMATCH');
}
