import type { ServerAddress } from '../../index.ts';
import { mayBeGo, type RaftProbeResult } from '../admin/diagnosis/status-responses.ts';

const FIRST_PAUSE_MS = 1000;
const MAX_PAUSE_MS = 600_000;
/** Seed names can lead to ever new addresses. */
const MAX_ADDRESSES = 256;

interface Verdict {
  readonly probe: RaftProbeResult;
  readonly pauseMs: number;
  readonly untilMs: number;
}

/**
 * The servers that were taken for Go servers, which log an error for every request, but none for a
 * Raft probe. A verdict cannot last the whole term: a node that neither has nor asks for a cluster ID
 * looks the same until it calls `serveCluster`, or while the network resets its connections. So it
 * expires, after a pause that doubles each time.
 */
export class GoServers {
  readonly #verdicts = new Map<ServerAddress, Verdict>();

  /** True if a request to `address` should wait for a probe. */
  isPaused(address: ServerAddress, nowMs: number): boolean {
    return nowMs < (this.#verdicts.get(address)?.untilMs ?? nowMs);
  }

  /** True if `probe` shows the server of the verdict, in the same term. Otherwise, forgets it. */
  confirm(address: ServerAddress, probe: RaftProbeResult | null): boolean {
    const known = this.#verdicts.get(address)?.probe;
    if (probe && mayBeGo(probe) && probe.id === known?.id && probe.term === known.term) return true;
    this.forget(address);
    return false;
  }

  /** Records that a server has dropped a request, but answered `probe`. */
  record(address: ServerAddress, probe: RaftProbeResult, nowMs: number): void {
    // Requests that overlap count once.
    if (!mayBeGo(probe) || this.isPaused(address, nowMs)) return;
    const last = this.#verdicts.get(address);
    const pauseMs = last ? Math.min(2 * last.pauseMs, MAX_PAUSE_MS) : FIRST_PAUSE_MS;
    if (this.#verdicts.size > MAX_ADDRESSES) this.#verdicts.clear();
    this.#verdicts.set(address, { probe, pauseMs, untilMs: nowMs + pauseMs });
  }

  forget(address: ServerAddress): void {
    this.#verdicts.delete(address);
  }
}
