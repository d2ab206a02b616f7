import { type LeaderInfo, RaftState } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { asError } from '../../../raft/internal.ts';
import { requireLeader, watchLeader } from '../../forwarding/leader.ts';
import { assertMember, assertNotRemoved, type LocalServer } from '../local-server.ts';
import { LeaderLink } from './leader-link.ts';

const NO_LEADER = 'no leader is known';

/** Decides where this server's calls go. */
export class LeaderRoute {
  /** Each is called when the node learns of a leader. */
  readonly onLeader: (() => void)[] = [];
  readonly #local: LocalServer;
  /** The current link, and the retired ones that still await writes. */
  readonly #links = new Set<LeaderLink>();
  #link: LeaderLink | null = null;
  #lastLeader: LeaderInfo;

  constructor(local: LocalServer) {
    this.#local = local;
    this.#lastLeader = local.raft.leaderWithID();
    watchLeader(local.raft, (leader) => {
      this.#retire();
      if (leader === null) return;
      this.#lastLeader = leader;
      for (const listener of this.onLeader) listener();
    });
  }

  /** True if this server leads. */
  get isLocal(): boolean {
    return this.#local.raft.state() === RaftState.Leader;
  }

  /** True if this server was the last known leader. */
  get ledLast(): boolean {
    return this.#lastLeader.id === this.#local.id;
  }

  /** True while a forwarded write or call awaits its response. */
  get isBusy(): boolean {
    return [...this.#links].some(({ isBusy }) => isBusy);
  }

  /** Returns the link to the leader, or `null` if this server leads. Throws if there is neither. */
  current(): LeaderLink | null {
    const { raft, closing } = this.#local;
    if (closing.aborted) throw asError(closing.reason);
    if (this.isLocal) return null;
    assertNotRemoved(this.#local);
    const leader = requireLeader(raft, NO_LEADER);
    if (this.#link?.serves(leader) === true) return this.#link;
    const previous = this.#link;
    this.#retire();
    assertMember(this.#local);
    const link = new LeaderLink(this.#local, leader, previous);
    this.#link = link;
    this.#links.add(link);
    void link.closed.then(() => this.#links.delete(link));
    return link;
  }

  /** Closes every connection. */
  async close(reason: Error): Promise<void> {
    await Promise.all([...this.#links].map((link) => link.close(reason)));
  }

  #retire(): void {
    const link = this.#link;
    this.#link = null;
    link?.retire(new RaftError('ERR_NO_LEADER', `lost contact with the leader ${link.leader.id}`));
  }
}
