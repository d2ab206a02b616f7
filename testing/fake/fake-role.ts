import { Channel, overrideNotify } from '../../internal/channel.ts';
import { ErrNotLeader, ErrRaftShutdown } from '../../raft/errors.ts';
import type { LeaderInfo } from '../../raft/node.ts';
import type { ObservationData } from '../../raft/observation.ts';
import { Observers } from '../../raft/runtime/observers.ts';
import { RaftState } from '../../raft/state.ts';

/** The leader of a node that knows none. */
export const NOBODY: LeaderInfo = { id: '', address: '' };

/** The state and the leader of a fake node. Tells `leaderCh` and the observers of each change. */
export class FakeRole {
  readonly leaderCh = new Channel<boolean>(1);
  readonly observers = new Observers();
  state: RaftState = RaftState.Follower;
  leader = NOBODY;
  readonly #raft: unknown;

  /** @param raft the node that observations name */
  constructor(raft: unknown) {
    this.#raft = raft;
  }

  /** Why the node rejects requests; null if it leads. */
  get problem(): Error | null {
    if (this.state === RaftState.Shutdown) return ErrRaftShutdown;
    return this.state === RaftState.Leader ? null : ErrNotLeader;
  }

  become(state: RaftState, leader: LeaderInfo): void {
    const [stateBefore, leaderBefore] = [this.state, this.leader];
    [this.state, this.leader] = [state, leader];
    if (state !== stateBefore) {
      this.#tell({ kind: 'RaftState', state });
      if (state === RaftState.Shutdown) this.leaderCh.close();
      else overrideNotify(this.leaderCh, state === RaftState.Leader);
    }
    const { id: leaderID, address: leaderAddr } = leader;
    if (leaderID === leaderBefore.id && leaderAddr === leaderBefore.address) return;
    this.#tell({ kind: 'LeaderObservation', leader: leaderAddr, leaderAddr, leaderID });
  }

  #tell(data: ObservationData): void {
    void this.observers.notify({ raft: this.#raft, data });
  }
}
