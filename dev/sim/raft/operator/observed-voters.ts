import { utf8ToString } from '../../../../internal/bytes.ts';
import type { ServerID } from '../../../../raft/configuration.ts';
import type { RPCReply, RPCRequest } from '../../../../raft/ports/messages.ts';
import { RaftState } from '../../../../raft/state.ts';
import type { InvariantChecker } from '../../../../testing/sim/checker/invariant-checker.ts';
import type { NodeView } from '../../../../testing/sim/checker/node-view.ts';
import { catchesUp, isVoter } from '../../../../testing/sim/checker/reference-rules.ts';
import type { SimDisk } from '../../../../testing/sim/disk/disk.ts';

/** A leader's list of the voters that have had data. */
interface List {
  readonly term: number;
  readonly version: number;
  voters: readonly ServerID[];
  /** True once the follower has accepted a request with this list. */
  isAccepted: boolean;
}

/** What has been observed of a server since it got its disk. */
interface Observed {
  hasCaughtUp: boolean;
  /** The newest list that it has sent or received. */
  list: List | null;
  /** The voters in that list that it must have saved. */
  saved: readonly ServerID[];
}

function votersIn(bytes: Uint8Array | null | undefined): Pick<List, 'voters' | 'version'> {
  const lists: Partial<List> = bytes?.length ? JSON.parse(utf8ToString(bytes)) : {};
  return { voters: lists.voters ?? [], version: lists.version ?? 0 };
}

/**
 * Derives from the messages which servers have caught up, and who has been told. The servers' own
 * records are only compared with that, or a broken record would keep the operator from emptying any.
 */
export class ObservedVoters {
  readonly #checker: InvariantChecker;
  readonly #observed = new WeakMap<SimDisk, Observed>();

  constructor(checker: InvariantChecker) {
    this.#checker = checker;
  }

  /** Starts observing. Until then, no server has caught up or knows another. */
  start(): void {
    this.#checker.watch({
      requestSent: (node, request, to) => {
        this.#noteList(node, request);
        // The receiver may save a shorter list, and crash before it replies.
        if (to !== undefined) this.#noteList(to, request);
      },
      replySent: (node, request, reply) => this.#replied(node, request, reply),
      stepped: (node) => this.#stepped(node),
      started: (node) => {
        this.#of(node).list = null;
      },
      recovering: (survivor) => {
        this.#of(survivor).saved = [];
      },
    });
  }

  /** True once a server has led or caught up. An emptied voter must also have been readmitted. */
  hasCaughtUp(node: NodeView): boolean {
    return this.#of(node).hasCaughtUp;
  }

  /** True if `node` has been told that the voter `id` has had data, and has had time to save that. */
  knows(node: NodeView, id: ServerID): boolean {
    return this.#of(node).saved.includes(id);
  }

  /** Describes a pair of voters of which one has not been told about the other, if there is one. */
  findUnknown(nodes: readonly NodeView[]): string | null {
    const { facts } = this.#checker;
    const members = facts.committedConfiguration(facts.committedUpTo);
    const voters = nodes.filter(({ id }) => members !== undefined && isVoter(members, id));
    for (const node of voters) {
      const other = voters.find((one) => one !== node && !this.knows(node, one.id));
      if (other !== undefined) return `no leader has told ${node.id} that ${other.id} has had data`;
    }
    return null;
  }

  /** Reports a server whose record lacks a voter that it knows. */
  checkRecord(node: NodeView): void {
    const { voters } = votersIn(node.stableDisk.durable.bytes('KnownServers'));
    for (const id of this.#of(node).saved.filter((one) => !voters.includes(one))) {
      this.#checker.violated(
        'voters-are-known',
        `${node.id} has not saved that ${id} has had data`,
      );
    }
  }

  #of({ disk }: NodeView): Observed {
    return this.#observed.getOrInsertComputed(disk, () => ({
      hasCaughtUp: false,
      list: null,
      saved: [],
    }));
  }

  /** Returns the server's list if `request` carries it, and not an older one. */
  #noteList(node: NodeView, request: RPCRequest): List | null {
    if (request.kind !== 'AppendEntriesRequest') return null;
    const { term, rpcHeader, prevLogEntry, entries } = request;
    // The list in a heartbeat has another purpose.
    if (!rpcHeader.knownServers?.length || (prevLogEntry === 0 && !entries?.length)) return null;
    const observed = this.#of(node);
    const { voters, version } = votersIn(rpcHeader.knownServers);
    const last = observed.list;
    if (last?.term === term && last.version === version) {
      // The request that readmits a voter leaves it out.
      if (voters.length > last.voters.length) last.voters = voters;
      return last;
    }
    if (last && (term < last.term || (term === last.term && version < last.version))) return null;
    observed.list = { term, version, voters, isAccepted: false };
    observed.saved = observed.saved.filter((id) => voters.includes(id));
    return observed.list;
  }

  #replied(node: NodeView, request: RPCRequest, reply: RPCReply): void {
    const sent = this.#noteList(node, request);
    if (reply.kind !== 'AppendEntriesResponse' || !reply.success) return;
    if (sent !== null) sent.isAccepted = true;
    if (!catchesUp(request)) return;
    const observed = this.#of(node);
    // Later requests omit the list, but may bring the configurations that it refers to.
    if (observed.list?.isAccepted && observed.list.term === request.term) {
      observed.saved = this.#votersAmong(observed.list.voters, node);
    }
    if (reply.rpcHeader.isNew !== true) observed.hasCaughtUp = true;
    else if (this.#checker.facts.diskLossesOf(node.id) === 0) {
      this.#checker.violated('voters-are-known', `${node.id} has caught up, but replies as new`);
    }
  }

  #stepped(node: NodeView): void {
    const { raft, disk, stableDisk } = node;
    const observed = this.#of(node);
    observed.saved = this.#votersAmong(observed.saved, node);
    // A leader may send a list before it has saved it.
    if (raft?.state() !== RaftState.Leader || !disk.isIdle || !stableDisk.isIdle) return;
    observed.hasCaughtUp = true;
    if (observed.list?.term !== raft.currentTerm()) return;
    observed.saved = this.#votersAmong(observed.list.voters, node);
  }

  /** A server may forget the IDs that are not other voters in its own configuration. */
  #votersAmong(ids: readonly ServerID[], node: NodeView): ServerID[] {
    const [latest] = this.#checker.facts.configurationsOf(node, 1);
    if (latest === undefined) return [];
    return ids.filter((id) => id !== node.id && isVoter(latest.configuration, id));
  }
}
