import { sleep } from '../../../internal/time/wait.ts';
import type { Configuration } from '../../configuration.ts';
import { otherVoters } from '../../core/election/election.ts';
import type { NodeContext } from '../shared/context.ts';

const REFRESH_MS = 30_000;

/**
 * Keeps the other voters' hostnames in the transport's DNS cache. A follower first dials them in an
 * election, when DNS may be down, or the application's lookups may fill the queue of Node.js.
 */
export class DNSPrefetcher {
  readonly #context: NodeContext;
  #configuration: Configuration | null = null;
  #refreshing = new AbortController();

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /** Starts over if the configuration has changed, and stops if the node has. */
  update(): void {
    const { node, isStopped } = this.#context;
    const latest = isStopped ? null : node.configurations.latest;
    if (latest === this.#configuration) return;
    this.#configuration = latest;
    this.#refreshing.abort();
    this.#refreshing = new AbortController();
    if (!isStopped) this.#refresh(this.#refreshing.signal).catch(this.#context.fail);
  }

  async #refresh(signal: AbortSignal): Promise<void> {
    const { node, clock, dependencies } = this.#context;
    const { trans } = dependencies;
    while (trans.prefetchDNS !== undefined && !signal.aborted) {
      // A failure is reported by the next dial.
      await Promise.allSettled(
        otherVoters(node).map(async (peer) => trans.prefetchDNS?.(peer, signal)),
      );
      await sleep(clock, REFRESH_MS, signal);
    }
  }
}
