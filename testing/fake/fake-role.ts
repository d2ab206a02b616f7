import { Channel, overrideNotify } from '../../internal/channel.ts';
import { RaftError } from '../../internal/raft-error.ts';
import {
  type Configuration,
  hasVote,
  inConfiguration,
  type ServerID,
} from '../../raft/configuration.ts';
import {
  transferToNonvoterError,
  unknownPeerError,
} from '../../raft/core/election/leadership-transfer.ts';
import { ErrNotLeader, ErrRaftShutdown } from '../../raft/errors.ts';
import type { LeaderInfo, RaftNode } from '../../raft/node.ts';
import type { ObservationData } from '../../raft/observation.ts';
import { Observers } from '../../raft/runtime/observers.ts';
import { RaftState } from '../../raft/state.ts';

/** The leader info of a node with no known leader. */
export const NO_LEADER: LeaderInfo = { id: '', address: '' };

/** A fake node's role and known leader. Notifies `leaderCh` and observers of changes. */
export class FakeRole {
  readonly leaderCh = new Channel<boolean>(1);
  readonly observers = new Observers();
  state: RaftState = RaftState.Follower;
  leader = NO_LEADER;
  isForwarding = false;
  readonly #raft: RaftNode;

  /** @param raft the node to report in observations */
  constructor(raft: RaftNode) {
    this.#raft = raft;
  }

  /** The error with which the node rejects requests, or null if it is the leader. */
  get requestError(): Error | null {
    if (this.state === RaftState.Shutdown) return ErrRaftShutdown;
    return this.state === RaftState.Leader || this.isForwarding ? null : ErrNotLeader;
  }

  /** Returns the reason why the leader `self` cannot transfer leadership to `id`, or null. */
  transferError(members: Configuration, self: ServerID, id: ServerID): Error | null {
    if (id === self) {
      return new RaftError('ERR_INVALID_TRANSFER_TARGET', 'cannot transfer leadership to itself');
    }
    if (this.requestError !== null || hasVote(members, id)) return this.requestError;
    return inConfiguration(members, id) ? transferToNonvoterError(id) : unknownPeerError(id);
  }

  become(state: RaftState, leader: LeaderInfo): void {
    const stateBefore = this.state;
    const leaderBefore = this.leader;
    this.state = state;
    this.leader = leader;
    if (state !== stateBefore) {
      this.#notify({ kind: 'RaftState', state });
      const isLeader = state === RaftState.Leader;
      if (isLeader || stateBefore === RaftState.Leader) overrideNotify(this.leaderCh, isLeader);
      if (state === RaftState.Shutdown) this.leaderCh.close();
    }
    const { id: leaderID, address: leaderAddr } = leader;
    if (leaderID === leaderBefore.id && leaderAddr === leaderBefore.address) return;
    this.#notify({ kind: 'LeaderObservation', leader: leaderAddr, leaderAddr, leaderID });
  }

  /** Reports the servers to which the leader `self` would start or stop replicating. */
  notifyPeerChanges(before: Configuration, after: Configuration, self: ServerID): void {
    for (const peer of [...after.servers, ...before.servers]) {
      const added = !inConfiguration(before, peer.id);
      const removed = !inConfiguration(after, peer.id);
      if (peer.id === self || !(added || removed)) continue;
      this.#notify({ kind: 'PeerObservation', removed, peer: { ...peer } });
    }
  }

  #notify(data: ObservationData): void {
    void this.observers.notify({ raft: this.#raft, data });
  }
}
