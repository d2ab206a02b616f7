import type { ApplyFuture } from '../../../index.ts';
import { copyEntryData } from '../../../internal/memory/slab.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { runMicrotask } from '../../../internal/time/microtask.ts';
import { asError, errors } from '../../../raft/internal.ts';
import { decodeBody } from '../../admin/requests/bodies.ts';
import { type Caller, createHandler, type Handler } from '../../admin/requests/request.ts';
import type { LocalServer } from '../local-server.ts';
import {
  APPLY,
  assertAddressee,
  HELLO,
  LEADER_TIMEOUT_MS,
  READ_INDEX,
  readAddressee,
} from '../requests.ts';
import {
  type CommandResult,
  decodeBatch,
  encodeResults,
  maxBatchBytes,
  refused,
} from './batch-format.ts';
import { drain } from './drain.ts';
import { encodeResponse } from './responses.ts';

/**
 * A last resort, since it drops the responses of applied commands. Followers normally stay far below
 * it; see `ResponseWindow`.
 */
export const MAX_HELD_BYTES = 1024 * 1024 * 1024;

function resultOf(future: ApplyFuture, error: Error | null, roomBytes: number): CommandResult {
  const index = future.index();
  if (error !== null) return { outcome: future.outcome(), index, response: null, error };
  try {
    return {
      outcome: 'applied',
      index,
      response: encodeResponse(future.response(), roomBytes),
      error,
    };
  } catch (thrown) {
    return { outcome: 'applied', index, response: null, error: asError(thrown) };
  }
}

/** The leader's side of writes and reads. On a follower, the node itself rejects them. */
export class LeaderService {
  readonly #local: LocalServer;
  /** The connections over which followers forward. */
  readonly #followers = new Set<Promise<void>>();
  #unfinished = 0;
  #pauses = 0;
  /** The size of the responses that wait for the rest of their batches. */
  #heldBytes = 0;

  constructor(local: LocalServer) {
    this.#local = local;
  }

  /** True while a proposed command has no result yet. */
  get isBusy(): boolean {
    return this.#unfinished > 0;
  }

  /** True while a follower has a connection on which a write could be on its way. */
  get hasFollowers(): boolean {
    return this.#followers.size > 0;
  }

  /** Why no command may be proposed for the moment, or `null`. */
  get pause(): Error | null {
    return this.#pauses > 0 ? new errors.ErrLeadershipTransferInProgress() : null;
  }

  /** Finishes the proposed commands and holds back others, so that `work` leaves none in doubt. */
  async whileIdle(work: () => Promise<void>): Promise<void> {
    this.#pauses += 1;
    try {
      await drain(this.#local, () => this.isBusy);
      await work();
    } finally {
      this.#pauses -= 1;
    }
  }

  /** Handles {@link HELLO}, {@link APPLY} and {@link READ_INDEX}. */
  handlers(): Handler[] {
    const local = this.#local;
    const { maxCommandSize } = local.raft.access;
    return [
      createHandler(HELLO, (to, caller) => {
        assertAddressee(local, to);
        this.#track(caller);
        return maxCommandSize;
      }),
      {
        ...APPLY,
        maxBytes: maxBatchBytes(maxCommandSize),
        handle: async (body, caller) => {
          const { addressee, commands } = decodeBatch(body);
          assertAddressee(local, decodeBody(APPLY.name, addressee, readAddressee));
          this.#track(caller);
          return this.#applyAll(commands).then(encodeResults);
        },
      },
      createHandler(READ_INDEX, (to) => {
        assertAddressee(local, to);
        return local.raft.readIndex(LEADER_TIMEOUT_MS);
      }),
    ];
  }

  /**
   * Proposes a command that `copyEntryData` returned.
   *
   * After a success, `done` runs inside the node's loop, before a later command can change the
   * response: it must not throw, or call the node.
   */
  propose(command: Uint8Array | null, done: (future: ApplyFuture, error: Error | null) => void) {
    const future = this.#local.raft.access.applyCopy(command);
    this.#unfinished += 1;
    future.whenSettled(() => {
      this.#unfinished -= 1;
      // The node records the outcome of a failure only after this callback.
      if (future.failure === null) done(future, null);
      else runMicrotask(() => done(future, future.failure));
    });
  }

  async #applyAll(commands: readonly (Uint8Array | null)[]): Promise<CommandResult[]> {
    const refusal = this.#refusal();
    if (refusal !== null) return commands.map(() => refused(refusal));
    const results = new Array<CommandResult>(commands.length);
    let left = commands.length;
    if (left === 0) return results;
    return new Promise((resolve) => {
      commands.forEach((command, position) => {
        this.propose(command && copyEntryData(command), (future, error) => {
          const result = resultOf(future, error, MAX_HELD_BYTES - this.#heldBytes);
          results[position] = result;
          this.#heldBytes += result.response?.length ?? 0;
          left -= 1;
          if (left > 0) return;
          for (const { response } of results) this.#heldBytes -= response?.length ?? 0;
          resolve(results);
        });
      });
    });
  }

  #refusal(): Error | null {
    const { raft, closing } = this.#local;
    if (closing.aborted) return new RaftError('ERR_NOT_LEADER', 'the leader is shutting down');
    if (!raft.access.isBacklogged()) return this.pause;
    return new RaftError('ERR_ENQUEUE_TIMEOUT', 'the leader has too many waiting commands');
  }

  #track({ disconnected }: Caller): void {
    if (this.#followers.has(disconnected)) return;
    this.#followers.add(disconnected);
    void disconnected.then(() => this.#followers.delete(disconnected));
  }
}
