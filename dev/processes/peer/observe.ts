import { Channel } from '../../../internal/channel.ts';
import { newObserver } from '../../../observer/observer.ts';
import { serverSuffrageToString } from '../../../raft/configuration.ts';
import type { Observation } from '../../../raft/node.ts';
import type { ObservationData } from '../../../raft/observation.ts';
import type { Raft } from '../../../raft/raft.ts';
import { raftStateToString } from '../../../raft/state.ts';

const OBSERVATIONS_KEPT = 1024;

type Print = (line: object) => void;

/** Returns the fields that the Go peer also prints, or `null` if there is no Go equivalent. */
function fieldsOf(data: ObservationData): object | null {
  switch (data.kind) {
    case 'RaftState':
      return { state: raftStateToString(data.state) };
    case 'LeaderObservation':
      return { leader: data.leader, leaderAddr: data.leaderAddr, leaderID: data.leaderID };
    case 'PeerObservation': {
      const suffrage = serverSuffrageToString(data.peer.suffrage);
      return { removed: data.removed, peer: { ...data.peer, suffrage } };
    }
    case 'FailedHeartbeatObservation':
    case 'ResumedHeartbeatObservation':
      return { peerID: data.peerID };
    case 'RequestVoteRequest': {
      const { term, lastLogIndex, lastLogTerm, leadershipTransfer } = data.request;
      return { term, lastLogIndex, lastLogTerm, leadershipTransfer };
    }
    case 'RequestPreVoteRequest': {
      const { term, lastLogIndex, lastLogTerm } = data.request;
      return { term, lastLogIndex, lastLogTerm };
    }
    case 'HeartbeatTimeoutObservation':
    case 'ElectionObservation':
      return null;
  }
}

/** Prints the node's observations as events. */
export async function observe(raft: Raft, print: Print): Promise<void> {
  const observations = new Channel<Observation>(OBSERVATIONS_KEPT);
  raft.registerObserver(newObserver(observations, false, null));
  for await (const { data } of observations) {
    const fields = fieldsOf(data);
    if (fields !== null) print({ event: 'observation', type: data.kind, data: fields });
  }
}

/** Prints when the node gains and loses leadership. */
export async function watchLeadership(raft: Raft, print: Print): Promise<void> {
  for await (const isLeader of raft.leaderCh()) print({ event: 'leader', isLeader });
}
