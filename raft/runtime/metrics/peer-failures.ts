import type { PeerInput } from '../../core/input.ts';
import type { Progress } from '../../core/state-parts.ts';
import { ErrPipelineShutdown, hasCode } from '../../errors.ts';
import { type Reason, reasonOf } from '../../failure.ts';

/** They are kept apart: a follower may answer heartbeats while it takes no entries. */
type Traffic = 'heartbeats' | 'entries';

const REJECTED = 'its answers are rejected: the log of the leader says why';

/** Keeps the first error of each follower since its last success: later ones hide the cause. */
export class PeerFailures {
  /** In the order in which they came. */
  readonly #errors = new WeakMap<Progress, Map<Traffic, Error>>();

  /** Notes the result of a request, if `input` is one. */
  note(input: PeerInput): void {
    if (input.kind === 'sendFailed') this.#note(input.peer, 'entries', input.error);
    if (!('outcome' in input)) return;
    const traffic = input.kind === 'heartbeatReply' ? 'heartbeats' : 'entries';
    this.#note(input.peer, traffic, input.outcome.error);
  }

  /** The reason; `null` if the follower works. */
  of(peer: Progress): Reason | null {
    const errors = [...(this.#errors.get(peer)?.values() ?? [])];
    // A follower that stops sends its reason on one connection, and closes the others at once.
    const error = errors.find((one) => hasCode(one, 'ERR_REMOTE')) ?? errors[0];
    if (error !== undefined) return reasonOf(error);
    if (peer.heartbeatFailures === 0) return null;
    return { code: '', summary: REJECTED, detail: '', entry: '' };
  }

  #note(peer: Progress, traffic: Traffic, error: Error | undefined): void {
    const errors = this.#errors.get(peer);
    if (error === undefined) errors?.delete(traffic);
    else if (error !== ErrPipelineShutdown && errors?.has(traffic) !== true) {
      this.#errors.set(peer, (errors ?? new Map<Traffic, Error>()).set(traffic, error));
    }
  }
}
