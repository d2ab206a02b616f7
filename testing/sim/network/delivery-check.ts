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

/** A hash of {@link textOf}. Most messages are appends, and to make their text takes long. */
function contentOf(message: RPCRequest | RPCReply): number {
  let hash = hashBytes(message.rpcHeader.id);
  if (message.kind === 'AppendEntriesResponse') {
    return mix(mix(mix(hash, message.success ? 1 : 2), message.term), message.lastLog);
  }
  if (message.kind !== 'AppendEntriesRequest') return hashText(textOf(message));
  hash = mix(mix(hash, message.term), message.leaderCommitIndex);
  hash = mix(mix(hash, message.prevLogEntry), message.prevLogTerm);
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
  /** What may come next. Equal requests leave it open which sequence one belongs to. */
  #next: ReadonlySet<number> = new Set([0]);

  /** True when all of it has certainly arrived. */
  get isOver(): boolean {
    return this.#next.size === 1 && this.#next.has(this.#contents.length);
  }

  /** Another request was sent. */
  add(content: number): void {
    this.#contents.push(content);
  }

  /** True when a request with this content may come next. */
  expects(content: number): boolean {
    for (const at of this.#next) if (this.#contents[at] === content) return true;
    return false;
  }

  /** A request with this content arrived; `isCertain` when it can be of no other sequence. */
  arrived(content: number, isCertain: boolean): void {
    const next = new Set(isCertain ? [] : this.#next);
    for (const at of this.#next) if (this.#contents[at] === content) next.add(at + 1);
    this.#next = next;
  }
}

/**
 * A transport may lose messages, and does nothing else to them: a request arrives unchanged, once
 * at most, in the order of its connection, at the server that was called, and an answer goes to the
 * request that it answers. Each method that returns a text returns what is wrong, `null` for
 * nothing.
 */
export class DeliveryCheck {
  /** What each server was sent under each address, by the address that was called. */
  readonly #sent = new Map<string, Set<RequestSequence>>();
  /** From where and under which address each server was reached. */
  readonly #routes = new Map<ServerAddress, Set<string>>();
  /** How many answers of each kind are on their way. */
  readonly #answers = new Map<number, number>();

  /** A connection from `from` to the address `called` leads to the server at `reached`. */
  connected(from: ServerAddress, called: ServerAddress, reached: ServerAddress): void {
    const routes = this.#routes.get(reached) ?? new Set();
    this.#routes.set(reached, routes.add(`${from}>${called}`));
  }

  /** A node gave its transport a request for the address `called`. */
  requestSent(
    from: ServerAddress,
    called: ServerAddress,
    request: RPCRequest,
    sequence = new RequestSequence(),
  ): void {
    sequence.add(contentOf(request));
    const route = `${from}>${called}`;
    const sequences = this.#sent.get(route) ?? new Set();
    this.#sent.set(route, sequences.add(sequence));
  }

  /** A transport gave a request to the node at `reached`. */
  requestReceived(reached: ServerAddress, request: RPCRequest): string | null {
    const content = contentOf(request);
    const possible: [Set<RequestSequence>, RequestSequence][] = [];
    for (const route of this.#routes.get(reached) ?? []) {
      const sequences = this.#sent.get(route) ?? new Set();
      for (const one of sequences) if (one.expects(content)) possible.push([sequences, one]);
    }
    for (const [sequences, sequence] of possible) {
      sequence.arrived(content, possible.length === 1);
      if (sequence.isOver) sequences.delete(sequence);
    }
    if (possible.length > 0) return null;
    return `got a request that was not sent to it now: ${textOf(request)}`;
  }

  /** A node answered a request. */
  replySent(request: RPCRequest, reply: RPCReply): void {
    const answer = mix(contentOf(request), contentOf(reply));
    this.#answers.set(answer, (this.#answers.get(answer) ?? 0) + 1);
  }

  /** A transport gave its node the reply to a request. */
  replyReceived(request: RPCRequest, reply: RPCReply): string | null {
    const answer = mix(contentOf(request), contentOf(reply));
    const count = this.#answers.get(answer) ?? 0;
    if (count === 0)
      return `got an answer that nobody gave: ${textOf(reply)} to ${textOf(request)}`;
    if (count === 1) this.#answers.delete(answer);
    else this.#answers.set(answer, count - 1);
    return null;
  }

  /** A call failed. */
  callFailed(error: unknown): string | null {
    const isMalformed = error instanceof RaftError && error.code === 'ERR_MALFORMED_MESSAGE';
    if (!isMalformed && !(error instanceof MsgpackError)) return null;
    return `cannot read an answer: ${error.message}`;
  }

  /** A transport gave up a connection that came in, for a reason that it logs. */
  connectionFailed(reason: string): string | null {
    // A peer may end, be cut off or stall in the middle of a request.
    const isCutOff = /^(unexpected EOF|i\/o timeout|read tcp)/.test(reason);
    return isCutOff ? null : `cannot read a request: ${reason}`;
  }
}
