import type { Timeout } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { isError } from '../../../internal/type-guards.ts';
import { hasCode } from '../../../raft/internal.ts';
import type { LocalServer } from '../local-server.ts';
import { type CommandResult, MAX_BATCH_COMMANDS, responseBytes } from './batch-format.ts';
import { encodeCall, passOnThrown } from './call-run.ts';
import type { CallService } from './call-service.ts';
import type { LeaderLink } from './leader-link.ts';
import type { LeaderRoute } from './leader-route.ts';
import { type Destination, Outbox } from './outbox.ts';
import { decodeResponse } from './responses.ts';
import type { Write } from './write.ts';

/** Sends this server's calls to the leader. One whose handler is slow leaves the window. */
export class CallSender extends Outbox {
  readonly #local: LocalServer;
  readonly #service: CallService;
  readonly #sent = new Map<Write, { readonly id: number; readonly link: LeaderLink | null }>();
  /** The IDs of the calls that were given up in this turn. */
  readonly #canceled = new Map<LeaderLink, number[]>();
  #nextID = 0;

  constructor(local: LocalServer, route: LeaderRoute, service: CallService) {
    super(local, route);
    this.#local = local;
    this.#service = service;
  }

  /** See `ClusterMember.call`. */
  call(name: string, argument: unknown, timeout: Timeout): Write {
    const command = encodeCall(name, argument);
    const call = isError(command)
      ? this.enqueue(null, timeout, command)
      : this.enqueue(command, timeout, null);
    this.scheduleFlush();
    return call;
  }

  protected greet(link: LeaderLink): Promise<void> {
    return link.greetForCalls();
  }

  protected override isFinal(error: Error): boolean {
    const isFull = hasCode(error, 'ERR_RESOURCE_EXHAUSTED');
    return isFull || hasCode(error, 'ERR_UNKNOWN_REQUEST') || super.isFinal(error);
  }

  protected dispatch(destination: Destination): void {
    for (;;) {
      const batch = this.takeBatch(destination);
      if (batch.length === 0) return;
      void this.#send(batch, destination);
    }
  }

  protected override abandon(calls: readonly Write[], reason: Error): void {
    super.abandon(calls, reason);
    for (const { id, link } of calls.flatMap((call) => this.#sent.get(call) ?? [])) {
      if (link === null) this.#service.cancel([id]);
      else if (this.#canceled.get(link)?.push(id) === undefined) {
        this.#canceled.set(link, [id]);
        this.#local.clock.afterIO(() => this.#sendCanceled(link));
      }
    }
  }

  #sendCanceled(link: LeaderLink): void {
    const ids = this.#canceled.get(link) ?? [];
    this.#canceled.delete(link);
    // If this fails, the connection is lost, which also aborts the handlers.
    while (ids.length > 0) link.cancel(ids.splice(0, MAX_BATCH_COMMANDS)).catch(() => {});
  }

  async #send(batch: Write[], destination: Destination): Promise<void> {
    const { link } = destination;
    const firstID = this.#nextID;
    const unanswered = new Map(batch.entries());
    for (const call of batch) this.#sent.set(call, { id: this.#nextID++, link });
    let isInWindow = true;
    const leaveWindow = (): void => {
      if (isInWindow) for (const call of unanswered.values()) this.release(call, destination);
      isInWindow = false;
    };
    const settle = (position: number, { outcome, response, error }: CommandResult): void => {
      const call = unanswered.get(position);
      if (call === undefined) return;
      unanswered.delete(position);
      this.#sent.delete(call);
      if (isInWindow) this.release(call, destination);
      if (error === null) this.applied(call, 0, decodeResponse, response);
      else if (!passOnThrown(call, outcome, error)) this.failed(call, outcome, 0, error);
    };
    const receive = (results: readonly CommandResult[]): void => {
      this.responses.received(results.length || unanswered.size || 1, responseBytes(results));
      if (results.length === 0) leaveWindow();
      for (const result of results) settle(result.index, result);
    };
    // An answered call must not stay in memory for as long as the slowest of its batch.
    const commands = () => batch.splice(0).map(({ command }) => command);
    try {
      if (link !== null) await link.call(firstID, commands(), receive);
      else for await (const [results] of this.#service.start(firstID, commands())) receive(results);
      if (unanswered.size > 0) throw new RaftError('ERR_MALFORMED_MESSAGE', 'a result is missing');
    } catch (thrown) {
      // A refusal on this server is synchronous, and `dispatch` would take the same calls again.
      await undefined;
      const result = this.resultOfLost(thrown);
      for (const position of unanswered.keys()) settle(position, result);
    }
  }
}
