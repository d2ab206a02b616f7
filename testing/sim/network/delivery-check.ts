import { utf8ToString } from '../../../internal/bytes.ts';
import { MsgpackError } from '../../../internal/msgpack/error.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import type { RPCReply, RPCRequest } from '../../../raft/ports/messages.ts';
import { hashOfLog } from '../checker/log-facts.ts';
import { hashBytes, hashText } from '../world/trace.ts';
import { describeMessage } from './copy-message.ts';

function mix(hash: number, value: number): number {
  return Math.imul(hash ^ value, 0x01000193) ^ (hash >>> 15);
}

/**
 * Hashes the fields in {@link textOf}. AppendEntries dominates, so it skips the slow formatting.
 */
function hashMessage(message: RPCRequest | RPCReply): number {
  let hash = hashBytes(message.rpcHeader.id);
  if (message.kind === 'AppendEntriesResponse') {
    return mix(mix(mix(hash, message.success ? 1 : 2), message.term), message.lastLog);
  }
  if (message.kind !== 'AppendEntriesRequest') return hashText(textOf(message));
  hash = mix(mix(hash, message.term), message.leaderCommitIndex);
  hash = mix(mix(hash, message.prevLogEntry), message.prevLogTerm);
  if (message.restoring === true) hash = mix(hash, 1);
  for (const log of message.entries ?? []) {
    hash = mix(mix(mix(hash, log.index), log.term), hashOfLog(log));
  }
  return hash;
}

/** All fields of a message that affect its receiver. */
function textOf(message: RPCRequest | RPCReply): string {
  const text = `${describeMessage(message)} of ${utf8ToString(message.rpcHeader.id)}`;
  if (message.kind !== 'AppendEntriesRequest' || message.entries === null) return text;
  const hash = message.entries.reduce((sum, log) => (31 * sum + hashOfLog(log)) | 0, 0);
  return `${text} #${hash}`;
}

/** Requests that must arrive in the order in which they were sent: a pipeline, or a single call. */
export class RequestSequence {
  readonly #contents: number[] = [];
  /** The possible next positions. Identical requests make it ambiguous which sequence advanced. */
  #next: ReadonlySet<number> = new Set([0]);

  /** Whether every request has definitely arrived. */
  get isComplete(): boolean {
    return this.#next.size === 1 && this.#next.has(this.#contents.length);
  }

  /** Records a sent request. */
  add(content: number): void {
    this.#contents.push(content);
  }

  /** True when a request with this content may come next. */
  expects(content: number): boolean {
    for (const at of this.#next) if (this.#contents[at] === content) return true;
    return false;
  }

  /** Records an arrival. `isCertain` means that it cannot belong to another sequence. */
  arrived(content: number, isCertain: boolean): void {
    const next = new Set(isCertain ? [] : this.#next);
    for (const at of this.#next) if (this.#contents[at] === content) next.add(at + 1);
    this.#next = next;
  }
}

/**
 * Checks that a transport's only failure mode is message loss. A request must reach the dialed
 * server unchanged, at most once and in connection order, and each response must match its request.
 * The checking methods return a violation message, or `null` if there is none.
 */
export class DeliveryCheck {
  /** Outstanding requests, keyed by route (sender and dialed address). */
  readonly #sent = new Map<string, Set<RequestSequence>>();
  /** The routes by which each server has been reached. */
  readonly #routes = new Map<ServerAddress, Set<string>>();
  /** In-flight response counts, keyed by a hash of the request and response. */
  readonly #responses = new Map<number, number>();

  /** Records that `from` dialed the address `called` and reached the server at `reached`. */
  connected(from: ServerAddress, called: ServerAddress, reached: ServerAddress): void {
    this.#routes.getOrInsertComputed(reached, () => new Set()).add(`${from}>${called}`);
  }

  /** Records a request sent to the address `called`. */
  requestSent(
    from: ServerAddress,
    called: ServerAddress,
    request: RPCRequest,
    sequence = new RequestSequence(),
  ): void {
    sequence.add(hashMessage(request));
    const route = `${from}>${called}`;
    this.#sent.getOrInsertComputed(route, () => new Set()).add(sequence);
  }

  /** Checks a request delivered to the node at `reached`. */
  requestReceived(reached: ServerAddress, request: RPCRequest): string | null {
    const content = hashMessage(request);
    const possible: [Set<RequestSequence>, RequestSequence][] = [];
    for (const route of this.#routes.get(reached) ?? []) {
      const sequences = this.#sent.get(route) ?? new Set();
      for (const one of sequences) if (one.expects(content)) possible.push([sequences, one]);
    }
    for (const [sequences, sequence] of possible) {
      sequence.arrived(content, possible.length === 1);
      if (sequence.isComplete) sequences.delete(sequence);
    }
    if (possible.length > 0) return null;
    return `got a request that was not sent to it or is out of order: ${textOf(request)}`;
  }

  /** Records a sent reply. */
  replySent(request: RPCRequest, reply: RPCReply): void {
    const key = mix(hashMessage(request), hashMessage(reply));
    this.#responses.set(key, (this.#responses.get(key) ?? 0) + 1);
  }

  /** Checks a delivered reply. */
  replyReceived(request: RPCRequest, reply: RPCReply): string | null {
    const key = mix(hashMessage(request), hashMessage(reply));
    const count = this.#responses.get(key) ?? 0;
    if (count === 0)
      return `got a response that was never sent: ${textOf(reply)} to ${textOf(request)}`;
    if (count === 1) this.#responses.delete(key);
    else this.#responses.set(key, count - 1);
    return null;
  }

  /** Checks that an RPC failure was not a decode error. */
  callFailed(error: unknown): string | null {
    const isMalformed = error instanceof RaftError && error.code === 'ERR_MALFORMED_MESSAGE';
    if (!isMalformed && !(error instanceof MsgpackError)) return null;
    return `cannot read a response: ${error.message}`;
  }

  /** Checks the reason that a transport logged for closing an inbound connection. */
  connectionFailed(reason: string): string | null {
    // A peer may exit, be partitioned or stall mid-request.
    const isInterrupted = /^(unexpected EOF|i\/o timeout|read tcp)/.test(reason);
    return isInterrupted ? null : `cannot read a request: ${reason}`;
  }
}
