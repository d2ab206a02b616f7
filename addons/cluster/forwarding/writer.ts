import type { ApplyFuture, Timeout } from '../../../index.ts';
import { assertBytes } from '../../../internal/validators.ts';
import type { LocalServer } from '../local-server.ts';
import { type CommandResult, responseBytes } from './batch-format.ts';
import type { LeaderLink } from './leader-link.ts';
import type { LeaderRoute } from './leader-route.ts';
import type { LeaderService } from './leader-service.ts';
import { type Destination, Outbox } from './outbox.ts';
import { copyFailure, copyResponse, decodeResponse } from './responses.ts';
import type { Write } from './write.ts';

/** Stays below the leader's limit for one connection, so that reads and pings still get through. */
const MAX_BATCHES = 64;
const LARGE_RESPONSE_BYTES = 16 * 1024;

/** Applies this server's commands through the leader. */
export class Writer extends Outbox {
  readonly #route: LeaderRoute;
  readonly #service: LeaderService;

  constructor(local: LocalServer, route: LeaderRoute, service: LeaderService) {
    super(local, route);
    this.#route = route;
    this.#service = service;
  }

  /** See `ClusterMember.apply`. */
  apply(command: Uint8Array | null, timeout: Timeout): ApplyFuture {
    if (command !== null) assertBytes('command', command);
    const write = this.enqueue(command, timeout, null);
    // The node batches its own proposals. A follower collects the writes of this turn.
    if (this.#route.isLocal) this.flush();
    else this.scheduleFlush();
    return write;
  }

  protected greet(link: LeaderLink): Promise<void> {
    return link.greeted;
  }

  protected dispatch(destination: Destination): void {
    const { link } = destination;
    if (link === null) return this.#proposeHere(destination);
    while (link.batches < MAX_BATCHES) {
      const batch = this.takeBatch(destination);
      if (batch.length === 0) return;
      void this.#send(link, batch, destination);
    }
  }

  #proposeHere(destination: Destination): void {
    const { pause } = this.#service;
    if (pause !== null) return this.pauseAfter(pause);
    for (let next = this.window.take(); next !== undefined; next = this.window.take()) {
      const write = next;
      write.learn('unknown');
      this.#service.propose(write.command, (future, error) => {
        this.release(write, destination);
        if (error !== null)
          this.failed(write, future.outcome(), future.index(), copyFailure(error));
        else this.applied(write, future.index(), copyResponse, future.response());
      });
    }
  }

  async #send(link: LeaderLink, batch: Write[], destination: Destination): Promise<void> {
    let results: CommandResult[];
    try {
      results = await link.apply(batch.map(({ command }) => command));
    } catch (thrown) {
      results = new Array<CommandResult>(batch.length).fill(this.resultOfLost(thrown));
    }
    const applied = results.filter(({ outcome }) => outcome === 'applied');
    if (applied.length > 0) this.responses.received(applied.length, responseBytes(applied));
    batch.reverse();
    for (const { outcome, index, response, error } of results) {
      const write = batch.pop();
      if (write === undefined) return;
      this.release(write, destination);
      if (error !== null) this.failed(write, outcome, index, error);
      else this.applied(write, index, decodeResponse, response);
      // Lets the caller drop a large response before the next one is decoded.
      if ((response?.length ?? 0) >= LARGE_RESPONSE_BYTES) await undefined;
    }
  }
}
