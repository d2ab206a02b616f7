import { MAX_NAME_BYTES } from '../../arguments.ts';
import { REJECTION_WINDOW_MS, type RejectedPeer } from '../../node-status.ts';
import type { PeerName } from '../../ports/transport.ts';

/**
 * The maximum number of records. A limit is needed because anyone who can reach the port can forge
 * sender IDs.
 */
const MAX_PEERS = 16;

/**
 * The senders of recently rejected requests. Used only for diagnostics. A server that was
 * bootstrapped again looks like a healthy cluster, and only its former peers' requests reveal it.
 * Anyone can send such requests, so `status` never dials these addresses.
 */
export class RejectedPeers {
  #records: { readonly peer: RejectedPeer; readonly timeMs: number }[] = [];

  record(sender: PeerName, reason: RejectedPeer['reason'], nowMs: number): void {
    const id = sender.id.slice(0, MAX_NAME_BYTES);
    const address = sender.address.slice(0, MAX_NAME_BYTES);
    const others = this.#records.filter(({ peer }) => peer.id !== id || peer.reason !== reason);
    this.#records = [...others, { peer: { id, address, reason }, timeMs: nowMs }].slice(-MAX_PEERS);
  }

  forget({ id, address }: PeerName): void {
    this.#records = this.#records.filter(({ peer }) => peer.id !== id || peer.address !== address);
  }

  recent(nowMs: number): RejectedPeer[] {
    return this.#records
      .filter(({ timeMs }) => nowMs - timeMs < REJECTION_WINDOW_MS)
      .map(({ peer }) => ({ ...peer }));
  }
}
