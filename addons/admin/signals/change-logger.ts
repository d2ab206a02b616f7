import { type NodeStatus, type ServerID, ServerSuffrage } from '../../../index.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import { humanizeDuration, printable, QUORATE } from '../../../internal/text.ts';
import { failureText } from '../diagnosis/failure-finding.ts';

/** The grace period after startup, during which other servers may not be up yet. */
const STARTUP_GRACE_MS = 10_000;

/** How long a state must last before it is logged, in milliseconds. */
export interface ChangeLimits {
  /** A follower is considered down after this long without contact. */
  readonly silenceMs: number;
  /** Longer than an ordinary election. */
  readonly leaderlessMs: number;
}

/** Logs one line for each state change that matters to an operator. */
export class ChangeLogger {
  /** The number of leader changes, including the first election. */
  leaderChanges = 0;
  /** True from when the lack of a leader is logged until a leader is known. */
  isLeaderless = false;
  readonly #log: Logger;
  readonly #limits: ChangeLimits;
  readonly #startMs: number;
  #lastLeader: ServerID = '';
  #leaderlessSinceMs: number | null;
  /** The followers that are down, with the time of their last response. */
  readonly #down = new Map<ServerID, number>();

  constructor(log: Logger, limits: ChangeLimits, nowMs: number) {
    this.#log = log;
    this.#limits = limits;
    this.#startMs = nowMs;
    this.#leaderlessSinceMs = nowMs;
  }

  /** True while the other servers may still be starting. */
  isStarting(nowMs: number): boolean {
    return nowMs - this.#startMs < STARTUP_GRACE_MS;
  }

  /** Records the current leader; an empty `id` means none is known. */
  setLeader(id: ServerID, nowMs: number): void {
    if (id === '') {
      this.#leaderlessSinceMs ??= nowMs;
      return;
    }
    const isNewLeader = id !== this.#lastLeader;
    if (isNewLeader || this.isLeaderless) this.#log.info({}, `${printable(id)} is the leader`);
    if (this.isLeaderless) {
      const duration = humanizeDuration(nowMs - (this.#leaderlessSinceMs ?? nowMs));
      this.#log.info({}, `this server has a leader again after ${duration}`);
    }
    if (isNewLeader) {
      this.leaderChanges += 1;
      this.#down.clear();
    }
    this.#lastLeader = id;
    this.#leaderlessSinceMs = null;
    this.isLeaderless = false;
  }

  /** Logs that `restore()` replaced the state. */
  restored(): void {
    this.#log.warn({}, 'restored a backup: it replaces all earlier writes');
  }

  /** Logs the states that have lasted long enough. */
  check(status: NodeStatus, nowMs: number): void {
    this.#checkFollowers(status, nowMs);
    const sinceMs = this.#leaderlessSinceMs;
    if (sinceMs === null || this.isLeaderless || votersOf(status).length === 0) return;
    if (nowMs - sinceMs < this.#limits.leaderlessMs) return;
    if (this.#lastLeader === '' && this.isStarting(nowMs)) return;
    this.isLeaderless = true;
    // One server cannot tell quorum loss from a partition, so the line describes only this server.
    const fact = `this server has had no known leader for ${humanizeDuration(nowMs - sinceMs)}`;
    const advice = `run "${QUORATE} status ADDRESS" to check the other servers`;
    this.#log.error({}, `${fact} and cannot accept writes: ${advice}`);
  }

  #checkFollowers({ followers, members }: NodeStatus, nowMs: number): void {
    for (const id of this.#down.keys()) {
      if (!members.some((member) => member.id === id)) this.#down.delete(id);
    }
    for (const { id, sinceLastContactMs: silenceMs, matchIndex, failure } of followers) {
      const isSilent = silenceMs >= this.#limits.silenceMs;
      // A new leader resets the last-contact time, so a recent one does not prove a response.
      const hasResponded = matchIndex > 0;
      const downSinceMs = this.#down.get(id);
      if (downSinceMs === undefined && isSilent && (hasResponded || !this.isStarting(nowMs))) {
        this.#down.set(id, nowMs - silenceMs);
        const reason = failure
          ? failureText(failure)
          : `no response for ${humanizeDuration(silenceMs)}`;
        this.#log.warn({}, printable(`no contact with ${id} (${reason})`));
      } else if (downSinceMs !== undefined && !isSilent && hasResponded) {
        this.#down.delete(id);
        this.#log.info(
          {},
          `${printable(id)} is back after ${humanizeDuration(nowMs - downSinceMs)}`,
        );
      }
    }
  }
}

/** Returns the voter IDs. */
export function votersOf({ members }: NodeStatus): ServerID[] {
  return members.filter(({ suffrage }) => suffrage === ServerSuffrage.Voter).map(({ id }) => id);
}
