import { type Random, randomInteger } from '../../../internal/random.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import { LogType } from '../../../raft/ports/log.ts';
import { RaftState } from '../../../raft/state.ts';
import type { Watcher } from '../../../testing/sim/checker/invariant-checker.ts';
import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import type { CrashKind } from '../../../testing/sim/disk/disk.ts';
import { isolate, partition } from '../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';
import type { Host, Machines } from './machines.ts';
import { movedBy } from './quorum-rule.ts';

/** Longer than an election, and than the search for an original at a silent address. */
const LONG_CUT_MS = 4000;

/** Changes of address, copies of disks, and faults that are aimed at the steps of a move. */
export class MoveFaults {
  readonly #machines: Machines;
  readonly #random: Random;
  readonly #count: (what: string) => void;

  constructor(machines: Machines, count: (what: string) => void) {
    this.#machines = machines;
    this.#random = machines.hosts.world.randomFor('moves');
    this.#count = count;
  }

  /** Moves one server to a new or a vacant address. */
  moveOne(): boolean {
    return this.#scatter(this.#shuffled(this.#machines.movable).slice(0, 1));
  }

  /** Moves any subset at once, and often all. */
  moveMany(): boolean {
    const share = oneOf(this.#random, [0.5, 0.7, 1]);
    return this.#scatter(this.#machines.movable.filter(() => this.#random.next() < share));
  }

  /** Lets two or more servers each take the next one's address. */
  rotate(): boolean {
    const all = this.#shuffled(this.#machines.movable.filter((host) => !this.#hasCopy(host)));
    if (all.length < 2) return false;
    const ring = all.slice(0, randomInteger(this.#random, 2, all.length));
    const addresses = ring.map(({ address }) => address);
    return this.#move(ring, [...addresses.slice(1), ...addresses.slice(0, 1)]);
  }

  /** Starts a copy of a voter, usually while it cannot find its original. */
  copy(): boolean {
    const machines = this.#machines;
    const { hosts, copied, voters } = machines;
    const voterCount = new Set(voters.map((host) => machines.idOf(host))).size;
    // A copied majority looks exactly like a moved one.
    const allowsAnother = 2 * (copied.size + 1) < voterCount;
    const mayCopy = (host: Host): boolean =>
      machines.hostsOf(machines.idOf(host)).length < 3 && (allowsAnother || this.#hasCopy(host));
    // The model of a disk does not know which part of an unfinished write its files hold.
    const atRest = voters.filter(({ running, disk }) => running !== null && disk.log.isIdle);
    const original = oneOf(this.#random, atRest.filter(mayCopy));
    if (original === undefined) return false;
    const copy = machines.copy(original);
    hosts.later(oneOf(this.#random, [0, 400, 1000]), () => {
      const { process } = original;
      const hiding = oneOf(this.#random, ['cut', 'cut', 'frozen', 'down', 'none']);
      if (hiding === 'cut') isolate(hosts, original);
      if (hiding === 'frozen') process?.pause();
      if (hiding === 'down') hosts.crash(original, 'kill', randomInteger(this.#random, 50, 1500));
      hosts.later(LONG_CUT_MS, () => this.#reconnect());
      copy.start();
    });
    return true;
  }

  /** Strikes at a `share` of the moves that are appended, and at some candidacies with a roster. */
  aim(share: number): Watcher {
    const { hosts } = this.#machines;
    const { facts } = hosts.world.checker;
    const strike = (node: NodeView, chance: number, act: (host: Host) => void): void => {
      const host = hosts.nodes.find((one) => one === node);
      if (host !== undefined && this.#random.next() < chance) hosts.later(0, () => act(host));
    };
    return {
      writeIssued: (node, write) => {
        const { raft } = node;
        if (write.kind === 'keys' && write.writes.has('LastVoteTerm')) {
          const isCandidate = raft?.state() === RaftState.Candidate;
          // Few, or no candidate would get as far as its move.
          if (isCandidate && this.#hasStrayed(node))
            strike(node, share / 4, (host) => this.#atRoster(host));
        }
        if (write.kind !== 'store' || raft?.state() !== RaftState.Leader) return;
        for (const { type, index, term } of write.logs) {
          if (type !== LogType.LogConfiguration) continue;
          const moved = movedBy(facts, index, term).map(({ address }) => address);
          if (moved.length > 0) strike(node, share, (leader) => this.#atMove(leader, moved));
        }
      },
    };
  }

  /** Any earlier, the leader's quorum check would refuse the move. */
  #atMove(leader: Host, moved: readonly ServerAddress[]): void {
    const { hosts } = this.#machines;
    const side = hosts.nodes.filter((host) => host === leader || moved.includes(host.address));
    const others = this.#machines.movable.filter((host) => !side.includes(host));
    const kind = oneOf(this.#random, ['cut', 'cut', 'move', 'move', 'crash', 'late-cut']);
    this.#count(`${kind} at a move`);
    hosts.world.write?.('--', `${kind} at the move that ${leader.id} appends`);
    const delayMs = randomInteger(this.#random, 1, 15);
    if (kind === 'cut') this.#split(side);
    if (kind === 'late-cut') hosts.later(delayMs, () => this.#split(side));
    if (kind === 'move') this.#scatter(others);
    if (kind !== 'crash') return;
    hosts.later(delayMs, () => {
      for (const host of oneOf(this.#random, [[leader], side, hosts.nodes])) {
        hosts.crash(host, this.#crashKind(), randomInteger(this.#random, 1, 500));
      }
    });
  }

  /** Every voter has answered the roll call, but that is not a promise. */
  #atRoster(candidate: Host): void {
    this.#count('cut at a roster');
    this.#split([candidate]);
  }

  /** Lets the originals return, and leaves `side` with about a majority of the IDs. */
  #split(side: readonly Host[]): void {
    const machines = this.#machines;
    const { hosts, voters } = machines;
    const group = [...side];
    const voterCount = new Set(voters.map((host) => machines.idOf(host))).size;
    for (const host of this.#shuffled(voters)) {
      const isThere = group.some((one) => machines.idOf(one) === machines.idOf(host));
      if (!isThere && 2 * group.length <= voterCount) group.push(host);
    }
    hosts.world.write?.('--', `cuts off ${group.map(({ id }) => id)}`);
    this.#reconnect();
    partition(hosts, group);
    hosts.later(randomInteger(this.#random, 300, LONG_CUT_MS / 2), () => this.#reconnect());
  }

  #reconnect(): void {
    const { nodes, world } = this.#machines.hosts;
    world.network.heal();
    for (const { process } of nodes) process?.resume();
  }

  /** True if a node lists some server at an address where it does not run. */
  #hasStrayed({ raft }: NodeView): boolean {
    const machines = this.#machines;
    return (raft?.status().members ?? []).some(({ id, address }) =>
      machines.hostsOf(id).some((host) => host.address !== address),
    );
  }

  #hasCopy(host: Host): boolean {
    return this.#machines.copied.has(this.#machines.idOf(host));
  }

  #scatter(movers: readonly Host[]): boolean {
    const vacant = this.#shuffled(this.#machines.vacant);
    // A stale copy at an address that its ID has had is a rolled-back disk, which nothing detects.
    const reuses = (host: Host): boolean => !this.#hasCopy(host) && this.#random.next() < 0.3;
    const addresses = movers.map(
      (host) => (reuses(host) ? vacant.pop() : undefined) ?? this.#machines.newAddress(),
    );
    return this.#move(movers, addresses);
  }

  #move(movers: readonly Host[], addresses: readonly ServerAddress[]): boolean {
    const machines = this.#machines;
    const moves = movers.map((host, at) => ({ host, address: addresses[at] ?? host.address }));
    if (!machines.addresses.book(moves.map((move) => machines.stayOf(move)))) return false;
    const kind = this.#crashKind();
    const maxDownMs = oneOf(this.#random, [0, 100, 1000]);
    for (const move of moves) {
      machines.relocate(move, kind, randomInteger(this.#random, 0, maxDownMs));
    }
    return movers.length > 0;
  }

  #crashKind(): CrashKind {
    return oneOf<CrashKind>(this.#random, ['kill', 'kill', 'power-loss']);
  }

  #shuffled<T>(items: readonly T[]): T[] {
    const keyed = items.map((item) => ({ item, key: this.#random.next() }));
    return keyed.sort((one, other) => one.key - other.key).map(({ item }) => item);
  }
}
