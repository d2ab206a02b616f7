/**
 * Timing and tuning parameters for the gossip protocol, named as in hashicorp/memberlist and serf.
 * Use the same values on every member. The defaults listed are those of the `lan` profile.
 * `probeInterval`, `probeTimeout`, `gossipInterval` and `tcpTimeout` are at most 1 day, or
 * 2^31 - 1 ms for no limit.
 *
 * @experimental
 */
export interface GossipProfile {
  /** Milliseconds between failure detection probes. At least 1. Default: 1000. */
  readonly probeInterval: number;
  /**
   * Milliseconds to wait for an ack before probing indirectly. Must be less than `probeInterval`.
   * Default: 500.
   */
  readonly probeTimeout: number;
  /** The number of members asked to probe indirectly after a direct probe fails. Default: 3. */
  readonly indirectChecks: number;
  /** Milliseconds between gossip rounds. At least 1. Default: 200. */
  readonly gossipInterval: number;
  /** The number of random members that receive broadcasts in each gossip round. Default: 3. */
  readonly gossipNodes: number;
  /**
   * Milliseconds to keep gossiping to a member marked dead, so that it can refute a false failure
   * report. Default: 30,000.
   */
  readonly gossipToTheDeadTime: number;
  /**
   * Milliseconds between full state syncs over TCP, scaled up in clusters of more than 32 members.
   * At least 1. Default: 30,000.
   */
  readonly pushPullInterval: number;
  /**
   * The minimum suspicion timeout, in probe intervals, scaled by log10 of the cluster size. A
   * suspect is declared dead when the timeout expires. Default: 4.
   */
  readonly suspicionMult: number;
  /** The factor that extends the suspicion timeout until other members confirm it. Default: 6. */
  readonly suspicionMaxTimeoutMult: number;
  /** Transmissions per broadcast, scaled by log10 of the cluster size. Default: 4. */
  readonly retransmitMult: number;
  /** The timeout for a TCP exchange, in milliseconds. Default: 10,000. */
  readonly tcpTimeout: number;
  /** The maximum factor by which a poor health score extends the probe interval. Default: 8. */
  readonly awarenessMaxMultiplier: number;
  /**
   * Milliseconds before a node at a different address may reclaim a dead member's name. With 0, the
   * default, the name is free after {@link GossipProfile.gossipToTheDeadTime}, as in Go.
   */
  readonly deadNodeReclaimTime: number;
  /** Milliseconds between attempts to reconnect to failed members. At least 1. Default: 30,000. */
  readonly reconnectInterval: number;
  /** Milliseconds before a member that failed or left is forgotten. Default: 24 hours. */
  readonly reconnectTimeout: number;
}

/** For one data center. Go: `DefaultLANConfig`. */
export const LAN_PROFILE: GossipProfile = {
  probeInterval: 1000,
  probeTimeout: 500,
  indirectChecks: 3,
  gossipInterval: 200,
  gossipNodes: 3,
  gossipToTheDeadTime: 30_000,
  pushPullInterval: 30_000,
  suspicionMult: 4,
  suspicionMaxTimeoutMult: 6,
  retransmitMult: 4,
  tcpTimeout: 10_000,
  awarenessMaxMultiplier: 8,
  deadNodeReclaimTime: 0,
  reconnectInterval: 30_000,
  reconnectTimeout: 24 * 3600 * 1000,
};

/** For members in several data centers. Go: `DefaultWANConfig`. */
export const WAN_PROFILE: GossipProfile = {
  ...LAN_PROFILE,
  probeInterval: 5000,
  probeTimeout: 3000,
  gossipInterval: 500,
  gossipNodes: 4,
  gossipToTheDeadTime: 60_000,
  pushPullInterval: 60_000,
  suspicionMult: 6,
  tcpTimeout: 30_000,
};

/** For members on one machine, such as tests. Go: `DefaultLocalConfig`. */
export const LOCAL_PROFILE: GossipProfile = {
  ...LAN_PROFILE,
  probeTimeout: 200,
  indirectChecks: 1,
  gossipInterval: 100,
  gossipToTheDeadTime: 15_000,
  pushPullInterval: 15_000,
  suspicionMult: 3,
  retransmitMult: 2,
  tcpTimeout: 1000,
};

/** Configuration for the protocol core. */
export interface GossipConfig extends GossipProfile {
  /** Bytes available for messages in one packet, excluding framing overhead. */
  readonly packetBytes: number;
  /** Whether to send serf messages, which memberlist-only programs may not understand. */
  readonly speaksSerf: boolean;
}
