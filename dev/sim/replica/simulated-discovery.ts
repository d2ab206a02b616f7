import { peerOf } from '../../../gossip/peer.ts';
import { encodeTags } from '../../../gossip/tags.ts';
import type { ServerAddress, ServerID } from '../../../raft/configuration.ts';
import type { StateMachine } from '../../../replica/commands/replicated-fsm.ts';
import type { Discovery } from '../../../replica/membership/discovered-founding.ts';
import { GossipDiscovery, tagsOf } from '../../../replica/membership/discovery.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import { SimulatedGossip } from '../gossip/simulated-gossip.ts';
import type { SimulatedMember } from '../gossip/simulated-member.ts';
import type { SimulatedReplica, SimulatedReplicas } from './simulated-replicas.ts';

/** How often gossip learns what has happened to processes and wires, in milliseconds. */
const TICK_MS = 50;
/** How often each replica looks up the name of the seeds, in milliseconds. */
const LOOKUP_MS = 5000;

/** A process that gossips. */
interface Gossiping {
  readonly id: ServerID;
  readonly address: ServerAddress;
  readonly process: SimProcess;
  readonly member: SimulatedMember;
}

/**
 * Gossip between simulated replicas, by its own rules: what it tells them is late, and sometimes
 * wrong. They all know one name, which leads to those that run.
 */
export class SimulatedDiscovery<M extends StateMachine> {
  /** Loses packets, if a test wants that. */
  readonly gossip: SimulatedGossip;
  /** Replicas whose gossip reaches nobody, while everything else does. */
  readonly unheard = new Set<ServerID>();
  readonly #replicas: SimulatedReplicas<M>;
  readonly #running = new Map<ServerID, Gossiping>();
  /** The host in the address of each machine. */
  readonly #hosts = new Map<ServerID, number>();
  #lookedUpMs = 0;

  constructor(replicas: SimulatedReplicas<M>, seed: number) {
    this.#replicas = replicas;
    this.gossip = new SimulatedGossip(seed);
    this.#goOn();
  }

  /**
   * Lets the process of a replica gossip, at its start.
   *
   * @param expect how many replicas found the cluster; 0 for one that only joins
   */
  open({ id, address, process }: SimulatedReplica<M>, expect: number): Discovery {
    if (process === null) throw new Error(`expected ${id} to run`);
    const host = this.#hosts.get(id) ?? this.#hosts.size + 1;
    this.#hosts.set(id, host);
    const tags = tagsOf(address);
    const { gossip } = this;
    const before = this.#running.get(id);
    if (before !== undefined) gossip.kill(before.member);
    const incarnation = 1 + Math.floor(gossip.nowMs / 1000);
    const member = gossip.start(id, host, { tags, incarnation });
    this.#running.set(id, { id, address, process, member });
    const { members, former } = member.node;
    return new GossipDiscovery(
      {
        name: id,
        members: () => [...members, ...former.values()].map((peer) => peerOf(peer, 0)),
        setTags: (now) => gossip.input(member, { kind: 'setMeta', meta: encodeTags(now) }),
        leave: async () => gossip.input(member, { kind: 'leave' }),
        close: async () => gossip.kill(member),
      },
      tags,
      expect,
    );
  }

  #goOn(): void {
    this.#replicas.scheduler.schedule(TICK_MS, () => {
      this.#follow();
      this.gossip.run(TICK_MS);
      this.#goOn();
    });
  }

  /** Does to the members of gossip what has happened to their processes and to the network. */
  #follow(): void {
    const { gossip } = this;
    for (const [id, { process, member }] of this.#running) {
      if (!process.isAlive) {
        gossip.kill(member);
        this.#running.delete(id);
      } else if (process.isPaused) member.isPaused = true;
      else if (member.isPaused) gossip.resume(member);
    }
    gossip.network.heal();
    const running = [...this.#running.values()];
    for (const from of running) {
      for (const to of running) if (this.#isCut(from, to)) gossip.network.cut(from.id, to.id);
    }
    if (gossip.nowMs - this.#lookedUpMs < LOOKUP_MS) return;
    this.#lookedUpMs = gossip.nowMs;
    for (const { member } of this.#running.values()) this.#joinSeeds(member);
  }

  #isCut(from: Gossiping, to: Gossiping): boolean {
    if (from === to) return false;
    if (this.unheard.has(from.id) || this.unheard.has(to.id)) return true;
    return !this.#replicas.network.reaches(from.address, to.address);
  }

  /** As the runtime does it: joins all that the name leads to, unless it knows them. */
  #joinSeeds(member: SimulatedMember): void {
    for (const { id, member: seed } of this.#running.values()) {
      if (member.node.members.get(id)?.status !== 'alive') this.gossip.join(member, seed);
    }
  }
}
