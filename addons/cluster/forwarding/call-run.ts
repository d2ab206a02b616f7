/** One run of a call's handler, the same on any leader and in a fake. */

import type { ApplyOutcome } from '../../../index.ts';
import { throwInvalid } from '../../../internal/checks.ts';
import { readValue } from '../../../internal/codec/read-value.ts';
import { ownError } from '../../../internal/own-error.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { isError, isPlainObject } from '../../../internal/type-guards.ts';
import { assertArray, assertBytes, assertString } from '../../../internal/validators.ts';
import { asError, hasCode, wrapError } from '../../../raft/internal.ts';
import { assertJob } from '../../forwarding/job.ts';
import type { CallContext } from '../cluster-member.ts';
import { type CommandResult, refused } from './batch-format.ts';
import { copyFailure, encodeResponse, TAGGED, writeFields } from './responses.ts';
import type { Write } from './write.ts';

/** This server's handlers, by name. */
export type Handlers = ReadonlyMap<string, (argument: unknown, context: CallContext) => unknown>;

const RETURNED = new RaftError('ERR_ABORTED', 'the handler has returned');

/** Reads the `calls` option. Throws `ERR_INVALID_ARGUMENT`. */
export function readHandlers(calls: unknown = {}): Handlers {
  if (!isPlainObject(calls)) return throwInvalid('calls', 'a plain object of functions', calls);
  return new Map(
    Object.entries(calls).map(([name, handler]) => {
      assertJob(handler, `calls.${name}`);
      return [name, Object(handler).bind(calls)];
    }),
  );
}

/** Returns a call's command, which the next encoding overwrites, or else `ERR_INVALID_COMMAND`. */
export function encodeCall(name: string, argument: unknown): Uint8Array | Error {
  assertString('name', name);
  try {
    return writeFields('argument', [name, argument]);
  } catch (error) {
    return wrapError('ERR_INVALID_COMMAND', `the argument of ${name} is not plain data`, error);
  }
}

/** If `error` carries what a handler threw, fails `call` with that and returns true. */
export function passOnThrown(call: Write, outcome: ApplyOutcome, error: Error): boolean {
  if (!(hasCode(error, 'ERR_REMOTE') && isError(error.cause))) return false;
  call.learn(outcome);
  call.reject(error.cause);
  return true;
}

/** Keeps the fields of a thrown `{ code, message }`. */
function thrownError(thrown: unknown): Error {
  if (isError(thrown)) return thrown;
  const { name = 'Error', message, code, outcome }: Record<string, unknown> = Object(thrown);
  return Object.assign(asError(typeof message === 'string' ? message : thrown), {
    name,
    code,
    outcome,
  });
}

/** A handler at work. It is answered once: by the handler, or by {@link abort} before that. */
export class CallRun {
  readonly #index: number;
  readonly #answer: (result: CommandResult) => void;
  /** Created on demand, because a signal is a large part of a small call's cost. */
  #controller: AbortController | null = null;
  #reason: Error | null = null;

  constructor(index: number, answer: (result: CommandResult) => void) {
    this.#index = index;
    this.#answer = answer;
  }

  /** Resolves when the handler has returned, which can be long after the answer. */
  async run(handlers: Handlers, command: unknown, roomBytes?: () => number): Promise<void> {
    const index = this.#index;
    let outcome: ApplyOutcome = 'not-applied';
    let value: unknown;
    try {
      const [name, argument] = assertArray('call', readValue(assertBytes('call', command), TAGGED));
      const handler = handlers.get(assertString('name', name));
      if (!handler) throw new RaftError('ERR_UNKNOWN_REQUEST', `the leader has no call "${name}"`);
      outcome = 'applied';
      const signal = () => this.#signal();
      value = await handler(argument, {
        get signal() {
          return signal();
        },
      });
    } catch (thrown) {
      if (outcome === 'not-applied') return this.#end(refused(asError(thrown), index));
      try {
        return this.#fail(thrownError(thrown));
      } catch {
        return this.#fail(new Error('the handler threw a value whose properties cannot be read'));
      }
    }
    try {
      this.#end({ outcome, index, response: encodeResponse(value, roomBytes?.()), error: null });
    } catch (error) {
      this.#end({ outcome, index, response: null, error: asError(error) });
    }
  }

  /** Aborts the signal, and discards what the handler returns, as with a job. */
  abort(error: Error): void {
    this.#end({ outcome: 'unknown', index: this.#index, response: null, error }, error);
  }

  /** Answers with what the handler threw. Throws if one of its getters does. */
  #fail(cause: Error): void {
    // The handler has run, but neither that nor the outcome of its own command tells what it did.
    const outcome =
      (Reflect.get(cause, 'outcome') ?? 'applied') === 'applied' ? 'applied' : 'unknown';
    const error = new RaftError('ERR_REMOTE', 'the handler threw', { cause });
    this.#end({ outcome, index: this.#index, response: null, error });
  }

  #end(result: CommandResult, reason: Error = RETURNED): void {
    if (this.#reason !== null) return;
    const { error } = result;
    const copy = error === null ? result : { ...result, error: copyFailure(error) };
    this.#reason = reason;
    // Even after a return, because what the handler left running would not hear of the term's end.
    this.#controller?.abort(reason === RETURNED ? reason : ownError(reason));
    this.#answer(copy);
  }

  #signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#reason !== null) this.#controller.abort(ownError(this.#reason));
    return this.#controller.signal;
  }
}
