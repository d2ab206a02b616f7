import { sleep } from '../../../internal/time/wait.ts';
import type { Configuration } from '../../configuration.ts';
import { otherVoters } from '../../core/election/election.ts';
import type { PeerName } from '../../ports/transport.ts';
import type { NodeContext } from '../shared/context.ts';

const REFRESH_MS = 30_000;

/**
 * Keeps the other voters' hostnames in the transport's DNS cache. A follower first dials them in an
 * election, when DNS may be down, or the application's lookups may fill Node.js's lookup queue.
 */
export class DNSPrefetcher {
  readonly #context: NodeContext;
  #configuration: Configuration | null = null;
  #refreshing = new AbortController();

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /** Starts over if the configuration has changed, and stops when the node stops. */
  update(): void {
    const { node, isStopped } = this.#context;
    const latest = isStopped ? null : node.configurations.latest;
    if (latest === this.#configuration) return;
    this.#configuration = latest;
    this.#refreshing.abort();
    this.#refreshing = new AbortController();
    if (isStopped) return;
    const { signal } = this.#refreshing;
    for (const peer of otherVoters(node)) this.#refresh(peer, signal).catch(this.#context.fail);
  }

  async #refresh(peer: PeerName, signal: AbortSignal): Promise<void> {
    const { trans } = this.#context.dependencies;
    while (trans.prefetchDNS !== undefined && !signal.aborted) {
      // The next dial reports any failure.
      await trans.prefetchDNS(peer, signal).catch(() => {});
      await sleep(this.#context.clock, REFRESH_MS, signal);
    }
  }
}
