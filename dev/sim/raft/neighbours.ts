import { utf8 } from '../../../internal/bytes.ts';
import type { Random } from '../../../internal/random.ts';
import { ZERO_TIME } from '../../../internal/time/timestamp.ts';
import { Configuration, ServerSuffrage } from '../../../raft/configuration.ts';
import { encodeConfiguration } from '../../../raft/configuration-codec.ts';
import { LogType } from '../../../raft/ports/log.ts';
import {
  AppendEntriesRequest,
  RequestPreVoteRequest,
  type RPCRequest,
} from '../../../raft/ports/messages.ts';
import { RPC } from '../../../raft/ports/transport.ts';
import { InvariantChecker } from '../checker/invariant-checker.ts';
import { Workload } from '../clients/workload.ts';
import type { DiskWrite } from '../disk/disk-image.ts';
import { invariants } from '../invariants/index.ts';
import { SimCluster } from '../world/cluster.ts';
import type { SimProcess } from '../world/scheduler.ts';
import type { World } from '../world/sim-node.ts';

/** Neighbours begin in this term, which no cluster under test reaches by itself. */
const FIRST_TERM = 100_000;

/** Bootstrapped clusters begin in term 1, so no leader under test has this term. */
const TERM_WITHOUT_LEADER = 1;

/**
 * Sends a pre-vote request from another cluster to every server, each from a different sender. It
 * changes nothing, even if no server knows its cluster yet. Servers with an empty log also hear the
 * leader of an old cluster that has no ID: it says that thousands of entries are committed.
 */
export function askAsStrangers({ nodes, world }: SimCluster): void {
  const stranger = { protocolVersion: 3, id: utf8('stranger'), addr: utf8('far:stranger') };
  for (const { id, address, disk, knowsCluster } of nodes) {
    const ask = (request: RPCRequest): void => {
      const endpoint = world.network.hearerOf(address);
      endpoint?.process.deliver(0, () => endpoint.receive(new RPC(request, null, () => {})));
    };
    const rpcHeader = { ...stranger, clusterID: utf8(`that of the stranger who asks ${id}`) };
    ask(new RequestPreVoteRequest({ rpcHeader, term: FIRST_TERM }));
    if (knowsCluster || disk.issued.lastIndex > 0) continue;
    const term = TERM_WITHOUT_LEADER;
    ask(new AppendEntriesRequest({ rpcHeader: stranger, term, leaderCommitIndex: 5000 }));
  }
}

/**
 * Another cluster on the same network, bootstrapped separately: its servers have the same ids as
 * those under test, but other addresses, other data and far higher terms. The two come into contact
 * when addresses are mixed up; then each must see only servers that do not answer.
 */
export class Neighbours {
  readonly cluster: SimCluster;
  readonly #checker: InvariantChecker;
  readonly #workload: Workload;
  readonly #tested: InvariantChecker;

  /** @param world that of the cluster under test, whose checker is told what goes wrong */
  constructor(world: World, randomFor: (what: string) => Random) {
    const { network, checker, profile, scheduler } = world;
    this.#tested = checker;
    this.#checker = new InvariantChecker(invariants, {}, () => scheduler.nowMs);
    this.cluster = new SimCluster(
      {
        ...world,
        site: 'far',
        checker: this.#checker,
        profile: { ...profile, nodes: profile.neighbours, segmentBytes: 0 },
        write: null,
      },
      randomFor('neighbours'),
      (id) => randomFor(`neighbour ${id}`),
    );
    this.#workload = new Workload(this.cluster, randomFor('workload of neighbours'));
    network.watchers.set('far', this.#checker);
  }

  /** Starts every node. */
  start(): void {
    if (!this.cluster.world.profile.neighboursAreNew) this.#age();
    this.cluster.start();
    this.#workload.start();
  }

  /** Gives every node a disk with the data of an older cluster. */
  #age(): void {
    const { nodes } = this.cluster;
    const suffrage = ServerSuffrage.Voter;
    const servers = nodes.map(({ id, address }) => ({ suffrage, id, address }));
    const first = {
      index: 1,
      term: 1,
      type: LogType.LogConfiguration,
      data: encodeConfiguration(new Configuration(servers)),
      extensions: null,
      appendedAt: ZERO_TIME,
    };
    const writes: readonly DiskWrite[] = [
      { kind: 'keys', writes: new Map([['CurrentTerm', FIRST_TERM]]) },
      { kind: 'store', logs: [first] },
    ];
    for (const node of nodes) {
      for (const write of writes) {
        this.#checker.writeIssued(node.id, write);
        for (const disk of node.disks) {
          for (const image of [disk.issued, disk.visible, disk.durable]) image.apply(write);
        }
      }
    }
  }

  /** Looks whether what `process` has just done shows that the clusters have mixed. */
  stepped(process: SimProcess, tested: SimCluster): void {
    this.cluster.stepped(process);
    const { violation } = this.#checker;
    if (violation !== null) {
      this.#tested.violated(violation.invariant, `another cluster: ${violation.message}`);
    }
    const node = tested.nodes.find((one) => one.process === process);
    const term = node?.raft?.currentTerm() ?? 0;
    if (node === undefined || term < FIRST_TERM) return;
    const text = `${node.id} follows a stranger to term ${term}`;
    this.#tested.violated('strangers-change-nothing', text);
  }

  /** Ends every process: the cluster under test is left alone. */
  stop(): void {
    this.#workload.stop();
    this.cluster.close();
    for (const node of this.cluster.nodes) node.crash('kill');
  }
}
