import type { PeerInput } from '../../core/shared/input.ts';
import type { Progress } from '../../core/shared/state-parts.ts';
import { ErrPipelineShutdown, hasCode } from '../../errors.ts';
import { type Reason, reasonOf, TRUST_CHANGED } from '../../failure.ts';

/** Tracked separately, because a follower may respond to heartbeats but fail to accept entries. */
type Traffic = 'heartbeats' | 'entries';

const REJECTED = 'its responses are rejected: see the leader logs for the reason';

/**
 * Returns true if `error` can explain a follower's failure. A deliberate disconnection cannot: it
 * does not show why the follower then fails to reconnect.
 */
const isRootCause = (error: Error | undefined): boolean =>
  error !== undefined && error !== TRUST_CHANGED;

/**
 * Keeps each follower's first error since its last success, because later errors tend to hide the
 * root cause. An error that the follower itself sends after a failed dial starts afresh: it is back.
 */
export class PeerFailures {
  /** Each peer's errors, in order of arrival. */
  readonly #errors = new WeakMap<Progress, Map<Traffic, Error>>();

  /** The peers that could not be dialed, and have sent no error since. */
  readonly #gone = new WeakSet<Progress>();

  /** Records the result of a request. Ignores other kinds of input. */
  record(input: PeerInput): void {
    if (input.kind === 'sendFailed') this.#update(input.peer, 'entries', input.error);
    if (!('outcome' in input)) return;
    const traffic = input.kind === 'heartbeatReply' ? 'heartbeats' : 'entries';
    this.#update(input.peer, traffic, input.outcome.error);
  }

  /** Returns why the follower is failing, or `null` if it is healthy. */
  reasonFor(peer: Progress): Reason | null {
    const errors = [...(this.#errors.get(peer)?.values() ?? [])];
    // Prefer a remote error: a stopping follower sends its reason on one connection and just closes
    // the others.
    const error =
      errors.find((candidate) => hasCode(candidate, 'ERR_REMOTE')) ??
      errors.find(isRootCause) ??
      errors[0];
    if (error !== undefined) return reasonOf(error);
    if (peer.heartbeatFailures === 0) return null;
    return { code: '', summary: REJECTED, detail: '', entry: '' };
  }

  #update(peer: Progress, traffic: Traffic, error: Error | undefined): void {
    if (hasCode(error, 'ERR_DIAL')) this.#gone.add(peer);
    else if (hasCode(error, 'ERR_REMOTE') && this.#gone.delete(peer)) this.#errors.delete(peer);
    const errors = this.#errors.get(peer);
    if (error === undefined) errors?.delete(traffic);
    else if (error !== ErrPipelineShutdown && !isRootCause(errors?.get(traffic))) {
      this.#errors.set(peer, (errors ?? new Map<Traffic, Error>()).set(traffic, error));
    }
  }
}
