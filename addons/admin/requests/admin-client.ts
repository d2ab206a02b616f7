import type { ServerAddress } from '../../../index.ts';
import { utf8ToString } from '../../../internal/bytes.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { escapeName } from '../../../internal/text.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { assertBytes } from '../../../internal/validators.ts';
import { asError, hasCause, hasCode, probeRequest } from '../../../raft/internal.ts';
import type { StreamLayer } from '../../../transport/index.ts';
import {
  ClientConnection,
  encodeParts,
  readAppendEntriesResponse,
} from '../../../transport/portable.ts';
import type { RaftProbeResult } from '../diagnosis/status-responses.ts';
import { PROTOCOL_HEADER } from '../protocol/frames.ts';
import { RequestClient } from '../protocol/request-client.ts';
import { decodeBody, encodeBody } from './bodies.ts';
import { CHALLENGE_KIND, PROOF_KIND, signChallenge } from './token.ts';

type Dial = StreamLayer['dial'];

/** A connection can close between authentication and the request, which requires a retry. */
const MAX_AUTH_ATTEMPTS = 3;

/** System error codes that mean nothing is reachable at an address. */
const UNREACHABLE_CODES = [
  'ECONNREFUSED',
  'EHOSTUNREACH',
  'EHOSTDOWN',
  'ENETUNREACH',
  'ETIMEDOUT',
  'ENOTFOUND',
  'EAI_AGAIN',
];

/** A local dial failure, so nothing was sent. Distinct from an `ERR_DIAL` returned by a server. */
export class DialError extends RaftError {
  /** False if something may be listening, such as a server whose certificate was rejected. */
  readonly isUnreachable: boolean;

  constructor(cause: Error) {
    super('ERR_DIAL', cause.message, { cause });
    this.isUnreachable = hasCause(cause, UNREACHABLE_CODES);
  }
}

/** Opens connections to servers. */
export interface Dialer {
  /** Dials a request protocol connection. */
  readonly requests: Dial;
  /** Dials a hashicorp/raft protocol connection. Not set on replicas. */
  readonly raft?: Dial;
}

/** Creates a dialer for Raft nodes, Go servers and replicas from a Raft stream layer. */
export function dialerOver(layer: Pick<StreamLayer, 'dial'>): Dialer {
  return {
    raft: (...target) => layer.dial(...target),
    async requests(...target) {
      const stream = await layer.dial(...target);
      stream.write(Uint8Array.of(PROTOCOL_HEADER));
      return stream;
    },
  };
}

/** A request with an encoded body. */
export interface EncodedRequest {
  readonly kind: number;
  readonly body: Uint8Array;
  readonly timeoutMs: number;
}

function wrapDialErrors(dial: Dial): Dial {
  return (...target) =>
    dial(...target).catch((error: unknown) => {
      throw hasCode(error, 'ERR_INVALID_ADDRESS') ? error : new DialError(asError(error));
    });
}

/** Sends admin requests. Used by the CLI and by members that relay requests. */
export class AdminClient {
  readonly #dialer: Dialer;
  readonly #clock: Clock;
  readonly #token: string;
  readonly #client: RequestClient;
  /** Abort controllers of the probes in progress. */
  readonly #probes = new Set<AbortController>();
  #isClosed = false;

  /** @param token the admin token, used if a server requires authentication; empty for none */
  constructor(dialer: Dialer, clock: Clock, token: string) {
    this.#dialer = dialer;
    this.#clock = clock;
    this.#token = token;
    this.#client = new RequestClient({ layer: { dial: wrapDialErrors(dialer.requests) }, clock });
  }

  /** Sends a request. Retries only if the server rejected it as unauthenticated. */
  async call(address: ServerAddress, request: EncodedRequest): Promise<Uint8Array> {
    const send = (kind: number, body: Uint8Array) =>
      this.#client.call(address, kind, body, request.timeoutMs);
    for (let proofs = 0; ; proofs += 1) {
      try {
        if (proofs > 0) {
          const response = await send(CHALLENGE_KIND, encodeBody(null));
          const challenge = decodeBody('challenge', response, assertBytes);
          await send(PROOF_KIND, encodeBody(await signChallenge(this.#token, challenge)));
        }
        return assertBytes('response', await send(request.kind, request.body));
      } catch (error) {
        const canAuthenticate = this.#token !== '' && proofs < MAX_AUTH_ATTEMPTS;
        if (!(canAuthenticate && hasCode(error, 'ERR_UNAUTHENTICATED'))) throw error;
      }
    }
  }

  /**
   * Probes a server that has no admin API with a term-0 AppendEntries, which has no effect. The
   * sender is omitted because an empty Go server would adopt it as its leader.
   */
  async probe(address: ServerAddress, timeoutMs: number): Promise<RaftProbeResult> {
    const { raft } = this.#dialer;
    if (raft === undefined || this.#isClosed) {
      throw new RaftError(
        'ERR_CONNECTION_LOST',
        `${address} closed the connection without a response`,
      );
    }
    const probe = new AbortController();
    this.#probes.add(probe);
    try {
      const stream = await wrapDialErrors(raft)(address, timeoutMs, probe.signal);
      const connection = new ClientConnection(address, stream, this.#clock);
      const end = () => connection.destroy(new RaftError('ERR_ABORTED', 'the probe was aborted'));
      probe.signal.addEventListener('abort', end);
      if (probe.signal.aborted) end();
      return await sendProbe(connection, timeoutMs).finally(end);
    } finally {
      this.#probes.delete(probe);
    }
  }

  /** Rejects all pending requests. */
  close(): Promise<void> {
    this.#isClosed = true;
    for (const probe of this.#probes) probe.abort();
    return this.#client.close();
  }
}

function sendProbe(connection: ClientConnection, timeoutMs: number): Promise<RaftProbeResult> {
  return new Promise((resolve, reject) => {
    const parts = encodeParts(probeRequest(), 'binary');
    connection.send(parts, timeoutMs, readAppendEntriesResponse, (response) => {
      if (response.error !== null) return reject(response.error);
      const { term, lastLog: lastIndex } = response.response;
      const { id, isNew, clusterID, needsClusterID } = response.response.getRPCHeader();
      resolve({
        id: escapeName(utf8ToString(id)),
        term,
        lastIndex,
        ...(isNew && { isNew }),
        ...(needsClusterID && { needsClusterID }),
        ...(clusterID && { clusterID: escapeName(utf8ToString(clusterID)) }),
      });
    });
  });
}
