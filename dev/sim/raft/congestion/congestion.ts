import { utf8 } from '../../../../internal/bytes.ts';
import { type Random, randomInteger } from '../../../../internal/random.ts';
import { WatchedTransport } from '../../../../testing/sim/network/watched-transport.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { Deadlines } from './deadlines.ts';
import { StreamFaults } from './stream-faults.ts';

/** Long enough for an election with several split votes. */
const ELECTION_MS = 12_000;
/** How long a sender may take to give up on a peer that accepts no data. */
const GIVE_UP_MS = 30_000;
/** How long a stalled FSM applies nothing after the fault. An election must not wait for it. */
const FSM_STALL_MS = ELECTION_MS + 1000;
/** Long enough for a leader to stop retaining its log for a follower that is down. */
const ABSENCE_MS = 3000;
const RETRY_MS = 50;
/** Data may be sent three times: on a pipeline that times out, until the fault, and after it. */
const ATTEMPTS = 3;

/** What happens in a congested run. */
export interface CongestionPlan {
  /** The state of one follower when the transfer starts. The others are current. */
  readonly follower: 'current' | 'stalled-fsm' | 'needs-log' | 'needs-snapshot';
  /** The fault that strikes at a random time during the transfer. */
  readonly fault: 'silent-connection' | 'flapping-link' | 'leader-loss';
  /** The number of commands that the data is divided into. */
  readonly commands: number;
  /** The bandwidth of each server's uplink. */
  readonly bytesPerMs: number;
  /** The bytes to send to all followers, divided by the bandwidth. */
  readonly transferMs: number;
}

/**
 * Gives the leader more data than its uplink can carry at once, and injects a fault. Writes must
 * resume and followers must catch up while the uplinks are still slow and the fault persists.
 */
export class Congestion {
  readonly #cluster: SupervisedCluster;
  readonly #random: Random;
  readonly #plan: CongestionPlan;
  readonly #deadlines: Deadlines;
  readonly #faults: StreamFaults;

  constructor(cluster: SupervisedCluster, random: Random, plan: CongestionPlan) {
    this.#cluster = cluster;
    this.#random = random;
    this.#plan = plan;
    this.#faults = new StreamFaults(cluster);
    this.#deadlines = new Deadlines(cluster, JSON.stringify(plan));
  }

  /** Starts the transfer once the cluster is serving writes. */
  start(): void {
    this.#deadlines.expectRecovery(2 * ELECTION_MS, (leader) => {
      const followers = this.#cluster.nodes.filter((node) => node !== leader);
      const follower = oneOf(this.#random, followers) ?? leader;
      if (this.#plan.follower === 'needs-log' || this.#plan.follower === 'needs-snapshot') {
        this.#leaveBehind(leader, follower);
      } else {
        this.#congest(leader, follower);
        this.#write(leader, followers.length);
      }
    });
  }

  /** Writes the data while the follower is down, and then restarts it. */
  #leaveBehind(leader: SimNode, follower: SimNode): void {
    follower.crash('kill');
    this.#write(leader, 1);
    this.#cluster.later(ABSENCE_MS, () => {
      if (this.#plan.follower === 'needs-snapshot') {
        for (const { process, raft } of this.#cluster.nodes)
          process?.deliver(0, () => raft?.snapshot());
      }
      this.#deadlines.expectRecovery(ELECTION_MS, () => {
        this.#congest(leader, follower);
        follower.start();
      });
    });
  }

  /** Proposes enough data to fill the uplink for the planned time. */
  #write({ process, raft }: SimNode, receivers: number): void {
    const { commands, bytesPerMs, transferMs } = this.#plan;
    const value = '.'.repeat((bytesPerMs * transferMs) / receivers / commands);
    process?.deliver(0, () => {
      for (let i = 0; i < commands; i += 1) raft?.apply(utf8(`bulk${i}=${value}`));
    });
  }

  #congest(leader: SimNode, follower: SimNode): void {
    const { write, profile } = this.#cluster.world;
    const { bytesPerMs, transferMs, fault } = this.#plan;
    write?.('--', `congestion starts for ${follower.id}: ${JSON.stringify(this.#plan)}`);
    this.#faults.limitUplinks(bytesPerMs);
    const faultMs = randomInteger(this.#random, 0, transferMs);
    const isStalled = this.#plan.follower === 'stalled-fsm';
    if (isStalled) this.#stallFSM(follower, faultMs + FSM_STALL_MS);
    this.#cluster.later(faultMs, () => {
      write?.('--', `fault strikes: ${fault}`);
      const delayMs = this.#inject(leader, follower) + (isStalled ? FSM_STALL_MS : 0);
      const limitMs = ELECTION_MS + profile.rpcTimeoutMs + ATTEMPTS * transferMs + delayMs;
      this.#deadlines.expectRecovery(limitMs, () => {
        this.#faults.end();
        this.#cluster.endFaults();
      });
    });
  }

  #stallFSM({ fsm, process }: SimNode, durationMs: number): void {
    if (fsm === null || process === null) return;
    const { pauseInApply } = fsm;
    const { scheduler } = this.#cluster.world;
    const untilMs = scheduler.nowMs + durationMs;
    fsm.pauseInApply = () => {
      fsm.pauseInApply = pauseInApply;
      return process.sleep(Math.max(untilMs - scheduler.nowMs, 0));
    };
  }

  /** Injects the planned fault, and returns the milliseconds by which it may delay recovery. */
  #inject(leader: SimNode, follower: SimNode): number {
    switch (this.#plan.fault) {
      case 'silent-connection':
        this.#silenceConnection(leader);
        return GIVE_UP_MS;
      case 'flapping-link':
        this.#flap(follower, randomInteger(this.#random, 1500, 3000));
        return ATTEMPTS * this.#plan.transferMs;
      case 'leader-loss':
        leader.crash(oneOf(this.#random, ['kill', 'power-loss'] as const));
        this.#deadlines.expectLeader(ELECTION_MS);
        return ELECTION_MS;
    }
  }

  /** Takes a server off the network half of the time. Each outage is shorter than an RPC timeout. */
  #flap(node: SimNode, outageMs: number): void {
    const { nodes, world } = this.#cluster;
    for (const { address } of nodes) world.network.interrupt(node.address, address, outageMs);
    this.#cluster.later(2 * outageMs, () => this.#flap(node, outageMs));
  }

  #silenceConnection(node: SimNode): void {
    const { network, checker } = this.#cluster.world;
    const transport = network.endpointAt(node.address);
    // Without a pool, a server may have no connection at the moment.
    if (!this.#faults.silence(node, this.#random)) {
      return this.#cluster.later(RETRY_MS, () => this.#silenceConnection(node));
    }
    // After its last byte, a sender cannot tell a dead connection from a slow one.
    this.#deadlines.when(
      () => transport instanceof WatchedTransport && transport.waitAfterLastByteMs > GIVE_UP_MS,
      () => {
        checker.facts.exemptions.add('silent-after-last-byte');
        this.#faults.endSilence();
      },
    );
  }
}
