import { formatEndpoint, isSameEndpoint } from '../../../addons/gossip/core/address.ts';
import type { MemberChange } from '../../../addons/gossip/core/effect.ts';
import { minSuspicionMs } from '../../../addons/gossip/core/probing/suspicion.ts';
import type { GossipEvent, PeerEvent } from '../../../addons/gossip/events.ts';
import { bytesEqual } from '../../../internal/bytes.ts';
import type { World } from '../../../testing/sim/world/world.ts';
import type { Decision, Member, MemberWatcher } from './gossip-cluster.ts';

/** The events that may follow each event about the same member. */
const MAY_FOLLOW: Readonly<Record<string, readonly MemberChange[]>> = {
  nothing: ['new_peer'],
  new_peer: ['peer_failed', 'peer_left'],
  peer_alive: ['peer_failed', 'peer_left'],
  // A member that seemed to have failed was leaving.
  peer_failed: ['peer_alive', 'peer_left'],
  peer_left: ['peer_alive'],
};

/** One process's last observation of one member. */
interface Observation {
  change: MemberChange | 'nothing';
  stateVersion: number;
  /** The member's details when it failed or left. */
  gone: { readonly address: string; readonly incarnation: number; readonly atMs: number } | null;
}

/** Invariants checked on every event and decision. They must hold under any fault. */
export class GossipInvariants implements MemberWatcher {
  /** Names of members that have begun to leave, at any time. */
  readonly #leavers = new Set<string>();
  /** Members that left a converged cluster, and the members present at the time. */
  readonly #gracefulLeaves: { readonly leaver: Member; readonly witnesses: readonly Member[] }[] =
    [];
  readonly #world: World;
  readonly #isUndisturbed: () => boolean;
  readonly #observations = new Map<Member, Map<string, Observation>>();
  readonly #events = new Map<Member, Set<string>>();
  /** When a probe first failed, by name and incarnation. */
  readonly #suspectedMs = new Map<string, number>();

  /** @param isUndisturbed returns true until the first fault; graceful leaves do not count */
  constructor(world: World, isUndisturbed: () => boolean) {
    this.#world = world;
    this.#isUndisturbed = isUndisturbed;
  }

  /** Records that a member has started to leave. */
  recordLeave(leaver: Member, members: readonly Member[]): void {
    this.#leavers.add(leaver.name);
    if (findDisagreement(members) === null)
      this.#gracefulLeaves.push({ leaver, witnesses: members });
  }

  onEvent(observer: Member, event: GossipEvent): void {
    if (event.type === 'user_event') return this.#checkNoDuplicateEvent(observer, event.name);
    const { name } = event.peer;
    const all = this.#observations.get(observer) ?? new Map<string, Observation>();
    const before = all.get(name) ?? { change: 'nothing', stateVersion: 0, gone: null };
    this.#observations.set(observer, all.set(name, before));
    this.#checkStateMonotonic(observer, name, before);
    if (event.type === 'update') return;
    if (!MAY_FOLLOW[before.change]?.includes(event.type)) {
      this.#reportViolation(
        'changes-in-order',
        observer,
        `${event.type} of ${name} after ${before.change}`,
      );
    }
    if (event.type === 'peer_left' && !this.#leavers.has(name)) {
      this.#reportViolation(
        'no-false-leave',
        observer,
        `${name} is reported as left without leave()`,
      );
    }
    if (event.type === 'peer_failed') {
      this.#checkSuspectedFirst(observer, event);
      this.#checkNoFailureAfterLeave(observer, name);
    }
    this.#checkRejoin(observer, event, before);
    before.change = event.type;
  }

  onDecision(observer: Member, decision: Decision, other: string): void {
    if (decision === 'death') this.#checkNoUnreadRefutation(observer, other);
    if (decision !== 'suspicion') return;
    const key = `${other} ${observer.node.members.get(other)?.incarnation}`;
    this.#suspectedMs.getOrInsert(key, this.#world.scheduler.nowMs);
  }

  /** Relies on the workload giving each event a unique name. */
  #checkNoDuplicateEvent(observer: Member, name: string): void {
    const seen = this.#events.get(observer) ?? new Set();
    if (seen.has(name))
      this.#reportViolation('no-duplicate-events', observer, `event ${name} was delivered twice`);
    this.#events.set(observer, seen.add(name));
  }

  #checkStateMonotonic(observer: Member, name: string, before: Observation): void {
    const version = observer.node.states.get(name)?.version ?? 0;
    if (version < before.stateVersion) {
      const text = `the state of ${name} has version ${version} after ${before.stateVersion}`;
      this.#reportViolation('state-version-monotonic', observer, text);
    }
    before.stateVersion = version;
  }

  /** A member is marked as failed only after a failed probe and enough time to refute it. */
  #checkSuspectedFirst(observer: Member, { peer: { name, status } }: PeerEvent): void {
    // A later message in the same packet has changed the status again.
    if (status !== 'failed') return;
    const { members, config } = observer.node;
    const { nowMs } = this.#world.scheduler;
    const sinceMs = this.#suspectedMs.get(`${name} ${members.get(name)?.incarnation}`) ?? nowMs;
    const lastedMs = Math.ceil(nowMs - sinceMs);
    if (lastedMs >= minSuspicionMs(config, 1)) return;
    this.#reportViolation(
      'suspected-first',
      observer,
      `${name} was marked as failed after only ${lastedMs} ms of suspicion`,
    );
  }

  /** Without loss or delay, every member that is not itself leaving learns of a graceful leave. */
  #checkNoFailureAfterLeave(observer: Member, name: string): void {
    if (observer.node.leaving !== 'no' || !this.#isUndisturbed()) return;
    const incarnation = observer.node.members.get(name)?.incarnation;
    const hasLeft = this.#gracefulLeaves.some(({ leaver, witnesses }) => {
      const isSame = leaver.name === name && leaver.node.self.incarnation === incarnation;
      return isSame && witnesses.includes(observer);
    });
    if (hasLeft)
      this.#reportViolation(
        'no-failure-after-leave',
        observer,
        `${name} is reported as failed after leave()`,
      );
  }

  /**
   * Within `gossipToTheDeadTime`, a departed member needs a higher incarnation or a new address to
   * rejoin.
   */
  #checkRejoin(observer: Member, { type, peer }: PeerEvent, before: Observation): void {
    const { name, address, status } = peer;
    const { members, config } = observer.node;
    const incarnation = members.get(name)?.incarnation ?? 0;
    const atMs = this.#world.scheduler.nowMs;
    const { gone } = before;
    before.gone = status === 'failed' || status === 'left' ? { address, incarnation, atMs } : null;
    // A failed member that turns out to have left has been gone since it failed.
    if (before.change === 'peer_failed' && type === 'peer_left') before.gone = gone;
    if (type !== 'peer_alive' || gone?.address !== address) return;
    if (incarnation > gone.incarnation || atMs - gone.atMs >= config.gossipToTheDeadTime - 1)
      return;
    const text = `${name} is back with incarnation ${incarnation}, after ${gone.incarnation}`;
    this.#reportViolation('no-stale-rejoin', observer, text);
  }

  /**
   * After a pause, a process must not declare a member dead if a refutation is in its socket
   * buffer.
   */
  #checkNoUnreadRefutation(observer: Member, name: string): void {
    const { members, config } = observer.node;
    const known = members.get(name);
    const longAgoMs = this.#world.scheduler.nowMs - config.probeTimeout;
    const isRefuted = [...observer.unread]
      .filter(({ arrivedMs }) => arrivedMs < longAgoMs)
      .flatMap(({ messages }) => messages.filter((message) => message.kind === 'alive'))
      .some((alive) => {
        const isAboutIt = known?.name === alive.node && isSameEndpoint(known, alive);
        return isAboutIt && alive.incarnation > known.incarnation;
      });
    if (!isRefuted) return;
    this.#reportViolation(
      'no-unread-refutation',
      observer,
      `${name} was marked as failed after its refutation arrived`,
    );
  }

  #reportViolation(rule: string, { name }: Member, text: string): void {
    this.#world.checker.violated(rule, `for ${name}, ${text}`);
  }
}

/**
 * Checks convergence: each member considers exactly the running members alive, and has their
 * current addresses, tags and states. Returns the first difference, or `null`.
 */
export function findDisagreement(members: readonly Member[]): string | null {
  for (const { name: observer, node } of members) {
    for (const { name, node: own } of members) {
      const known = node.members.get(name);
      const of = `for ${observer}, ${name}`;
      if (known?.status !== 'alive') return `${of} is ${known?.status ?? 'unknown'}`;
      if (!isSameEndpoint(known, own.self)) return `${of} is at ${formatEndpoint(known)}`;
      if (!bytesEqual(known.meta, own.self.meta)) return `${of} has stale tags`;
      if (stateOf(node, name) !== stateOf(own, name)) return `${of} has stale state`;
    }
    for (const { name, status } of node.members) {
      const isGone = status === 'dead' || status === 'left';
      if (isGone || members.some((member) => member.name === name)) continue;
      return `for ${observer}, ${name} is ${status}, but it is not running`;
    }
  }
  return null;
}

function stateOf({ states }: Member['node'], name: string): string {
  return JSON.stringify([...(states.get(name)?.entries ?? [])]);
}
