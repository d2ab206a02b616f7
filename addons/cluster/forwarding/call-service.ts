import { RaftState } from '../../../index.ts';
import { onAbort } from '../../../internal/abort.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { errors } from '../../../raft/internal.ts';
import { StreamedResult } from '../../admin/protocol/frames.ts';
import { decodeBody } from '../../admin/requests/bodies.ts';
import { type Caller, createHandler, type Handler } from '../../admin/requests/request.ts';
import type { LocalServer } from '../local-server.ts';
import { assertAddressee, CALL, CANCEL, readCallsHead } from '../requests.ts';
import {
  type CommandResult,
  decodeBatch,
  encodeResults,
  maxBatchBytes,
  refused,
  responseBytes,
} from './batch-format.ts';
import { CallRun, type Handlers } from './call-run.ts';
import { drain } from './drain.ts';
import { MAX_HELD_BYTES } from './leader-service.ts';
import { LeaderJobs } from './while-leader.ts';

/** The limits for the handlers that have not returned, and for their arguments. */
const MAX_RUNS = 16_384;
const MAX_ARGUMENT_BYTES = 64 * 1024 * 1024;

/** The unanswered calls of one connection, or of this server, by ID. */
type Runs = Map<number, CallRun>;
/** `left` counts the results that have not been yielded. */
type Batch = { readonly finished: CommandResult[]; left: number; wake: () => void };
type Results = AsyncIterable<readonly [results: CommandResult[], isLast: boolean]>;

async function* toFrames(batch: Results): StreamedResult['parts'] {
  for await (const [results, isLast] of batch) {
    const { parts } = encodeResults(results);
    for (const body of parts) yield { body, isLast: isLast && body === parts.at(-1) };
  }
}

/** The leader's side of calls. */
export class CallService {
  readonly #local: LocalServer;
  readonly #handlers: Handlers;
  readonly #own: Runs = new Map();
  readonly #runs = new Map<Caller['disconnected'] | null, Runs>([[null, this.#own]]);
  readonly #stopped = new AbortController();
  readonly #roomBytes = () => MAX_HELD_BYTES - this.#heldBytes;
  /** True while a job could run. Without handlers, there is nothing to wait for. */
  #isReady: boolean;
  #pauses = 0;
  #running = 0;
  #argumentBytes = 0;
  /** The size of the responses that have not been sent. */
  #heldBytes = 0;

  constructor(local: LocalServer, handlers: Handlers) {
    this.#local = local;
    this.#handlers = handlers;
    this.#isReady = handlers.size === 0;
    if (this.#isReady) return;
    const { raft } = local;
    const jobs = new LeaderJobs(raft, raft.access, { ...local, closing: this.#stopped.signal });
    void jobs.whileLeader(async (signal) => {
      this.#isReady = true;
      await new Promise<void>((ended) =>
        onAbort(signal, () => {
          this.#isReady = false;
          for (const runs of this.#runs.values()) this.#abort(runs, runs.keys(), signal.reason);
          ended();
        }),
      );
    });
  }

  /** True while a call has no result yet. */
  get isBusy(): boolean {
    return this.#runs.values().some(({ size }) => size > 0);
  }

  /** Lets the handlers finish, and holds back other calls during `work`. */
  async whileIdle(work: () => Promise<void>): Promise<void> {
    this.#pauses += 1;
    await drain(this.#local, () => this.isBusy)
      .then(work)
      .finally(() => this.#pauses--);
  }

  /** Aborts the handlers, because the node shuts down. */
  stop(): void {
    this.#stopped.abort(new errors.ErrRaftShutdown());
  }

  /** Handles {@link CALL} and {@link CANCEL}. */
  handlers(): Handler[] {
    const local = this.#local;
    const handle: Handler['handle'] = async (body, caller) => {
      const { addressee, commands } = decodeBatch(body);
      const head = decodeBody(CALL.name, addressee, readCallsHead);
      assertAddressee(local, head);
      return new StreamedResult(toFrames(this.start(head.firstID, commands, this.#runsOf(caller))));
    };
    return [
      { ...CALL, maxBytes: maxBatchBytes(local.raft.access.maxCommandSize), handle },
      createHandler(CANCEL, (ids, caller) => this.cancel(ids, this.#runsOf(caller))),
    ];
  }

  /** Starts the handlers, and yields each turn's results. Throws `ERR_NOT_LEADER` if none starts. */
  start(firstID: number, calls: readonly (Uint8Array | null)[], runs = this.#own): Results {
    const { raft, closing } = this.#local;
    const leads = raft.state() === RaftState.Leader && !closing.aborted && this.#pauses === 0;
    if (!leads) throw new errors.ErrNotLeader();
    if (!this.#isReady) throw new RaftError('ERR_NOT_LEADER', 'the leader has not caught up yet');
    const batch: Batch = { finished: [], left: calls.length, wake() {} };
    const answer = (result: CommandResult): void => {
      runs.delete(firstID + result.index);
      this.#heldBytes += result.response?.length ?? 0;
      batch.finished.push(result);
      batch.wake();
    };
    let full: Error | undefined;
    for (const [position, call] of calls.entries()) {
      const sizeBytes = call?.length ?? 0;
      if (this.#running >= MAX_RUNS || this.#argumentBytes >= MAX_ARGUMENT_BYTES) {
        full ??= new RaftError('ERR_RESOURCE_EXHAUSTED', 'too many handlers are running');
        answer(refused(full, position));
      } else if (!this.#isReady) answer(refused(new errors.ErrNotLeader(), position));
      else {
        const run = new CallRun(position, answer);
        runs.set(firstID + position, run);
        this.#running += 1;
        this.#argumentBytes += sizeBytes;
        void run.run(this.#handlers, call, this.#roomBytes).then(() => {
          this.#running -= 1;
          this.#argumentBytes -= sizeBytes;
        });
      }
    }
    return this.#collect(batch);
  }

  /** Aborts the handlers whose callers have given up. */
  cancel(ids: Iterable<number>, runs = this.#own): null {
    this.#abort(runs, ids, new RaftError('ERR_ABORTED', 'the caller has given up'));
    return null;
  }

  async *#collect(batch: Batch): Results {
    for (let isFirst = true; ; isFirst = false) {
      await new Promise<void>((resume) => this.#local.clock.afterIO(resume));
      const results = batch.finished.splice(0);
      batch.left -= results.length;
      if (results.length > 0 || batch.left === 0) yield [results, batch.left === 0];
      this.#heldBytes -= responseBytes(results.splice(0));
      if (batch.left === 0) return;
      // Tells the sender that the other handlers are slow, and that it need not wait for them.
      if (isFirst) yield [[], false];
      if (batch.finished.length === 0) await new Promise<void>((woken) => (batch.wake = woken));
    }
  }

  #abort(runs: Runs, ids: Iterable<number>, reason: Error): void {
    for (const id of ids) runs.get(id)?.abort(reason);
  }

  #runsOf({ disconnected }: Caller): Runs {
    const known = this.#runs.get(disconnected);
    if (known !== undefined) return known;
    const runs: Runs = new Map();
    this.#runs.set(disconnected, runs);
    void disconnected.then(() => {
      this.#runs.delete(disconnected);
      this.cancel(runs.keys(), runs);
    });
    return runs;
  }
}
