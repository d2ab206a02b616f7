import type { Random } from '../../../../internal/random.ts';
import type { ProgramFault } from '../../../../testing/sim/faults/inject-fault.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import { randomStreams } from '../../../../testing/sim/world/world.ts';

/** Fraction of the runs without a script or an operator that may have stream faults. */
const STREAM_FAULTS_FRACTION = 0.3;
/** In a large cluster, heartbeats alone nearly fill the slowest of these uplinks. */
const UPLINK_BYTES_PER_MS = [100, 300, 1000] as const;
/** About how many other faults are injected for each silent connection. */
const FAULTS_PER_SILENCE = 4;
/** Probability that a server's busiest connection is silenced, rather than a random one. */
const BUSIEST_PROBABILITY = 0.7;

/** Returns true if the unscripted run with this seed mixes stream faults with its other faults. */
export function drawHasStreamFaults(seed: number): boolean {
  return randomStreams(seed)('has stream faults').next() < STREAM_FAULTS_FRACTION;
}

/** Slow uplinks and silent connections. They affect only the real transport, and last until ended. */
export class StreamFaults {
  readonly #cluster: SupervisedCluster;
  /** The functions that fail each silent connection. */
  readonly #silences: (() => void)[] = [];

  constructor(cluster: SupervisedCluster) {
    this.#cluster = cluster;
  }

  /** Picks a random bandwidth, and returns `kinds` with silent connections added. */
  start<Kind>(kinds: readonly Kind[]): (Kind | ProgramFault)[] {
    this.limitUplinks(oneOf(this.#cluster.world.randomFor('uplinks'), UPLINK_BYTES_PER_MS));
    const silence: ProgramFault = {
      name: 'silent-connection',
      inject: ({ node, random }) => this.silence(node, random),
    };
    const count = 1 + Math.floor(kinds.length / FAULTS_PER_SILENCE);
    return [...kinds, ...new Array<ProgramFault>(count).fill(silence)];
  }

  /** Sets the bandwidth of every server's uplink. */
  limitUplinks(bytesPerMs: number): void {
    const { nodes, world } = this.#cluster;
    for (const { address } of nodes) world.network.setBandwidth(address, bytesPerMs);
  }

  /** Silences one of a server's connections. Returns false if it has none. */
  silence({ address }: SimNode, random: Random): boolean {
    const streams = this.#cluster.world.network.streamsOf(address);
    streams.sort((a, b) => b.inFlightBytes - a.inFlightBytes);
    const stream = random.next() < BUSIEST_PROBABILITY ? streams[0] : oneOf(random, streams);
    if (stream !== undefined) this.#silences.push(stream.silence());
    return stream !== undefined;
  }

  /** Fails the silent connections, so that their users notice. */
  endSilence(): void {
    for (const fail of this.#silences.splice(0)) fail();
  }

  /** Fails the silent connections, and lifts the bandwidth limits. */
  end(): void {
    this.endSilence();
    this.limitUplinks(Number.POSITIVE_INFINITY);
  }
}
