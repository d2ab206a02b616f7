import { formatList } from './events.ts';
import {
  type Frame,
  leaderOf,
  type Partition,
  partitionsOf,
  quorumSize,
  votersOf,
} from './frame.ts';

/** What the status card says about the cluster, or about one partition. */
export interface Summary {
  readonly title: string;
  readonly why: string;
  readonly isHealthy: boolean;
}

/** Formats a share of the voters as a subject and its verb, such as "1 of 5 voters is". */
function votersAre(votes: number, all: number): string {
  if (all === 1) return votes === 1 ? 'The only voter is' : 'The only voter is not';
  return `${votes} of ${all} voters ${votes === 1 ? 'is' : 'are'}`;
}

/** Explains whether a partition can make progress. */
export function summarizePartition(partition: Partition): Summary {
  const { servers, votes, needed, totalVoters, isMajority: isHealthy } = partition;
  const names = formatList(servers.map(({ id }) => id));
  const leader = servers.find(({ role }) => role === 'leader');
  const majority = `${votersAre(votes, totalVoters)} a majority`;
  if (isHealthy && leader !== undefined) {
    const title = `${names} ${servers.length === 1 ? 'has' : 'have'} a quorum.`;
    return { title, why: `${majority}, and ${leader.id} is the leader.`, isHealthy };
  }
  if (isHealthy) {
    const why = `${majority}, but there is no leader yet.`;
    return { title: `${names} will elect a leader.`, why, isHealthy };
  }
  const why =
    totalVoters === 1
      ? 'This partition lacks the only voter.'
      : `This partition has ${votes} of ${totalVoters} voters, but a quorum needs ${needed}.`;
  if (leader === undefined) return { title: `${names} cannot reach a quorum.`, why, isHealthy };
  return { title: `${leader.id} is a stale leader.`, why, isHealthy };
}

/** Explains whether a cluster whose running servers are all connected can make progress. */
export function summarizeCluster(frame: Frame): Summary {
  const [whole] = partitionsOf(frame);
  const voters = votersOf(frame);
  const needed = quorumSize(voters);
  const leader = leaderOf(frame);
  if (voters.length === 0) {
    const why = 'Every disk is empty, so no server knows the members. Start a new run.';
    return { title: 'The cluster has lost its data.', why, isHealthy: false };
  }
  if (whole === undefined || !whole.isMajority) {
    const running = `${votersAre(whole?.votes ?? 0, voters.length)} running`;
    const why = `${running}, but committing an entry requires ${needed}.`;
    return { title: 'The cluster has lost quorum.', why, isHealthy: false };
  }
  if (leader === null) {
    const votes = voters.length === 1 ? 'only its own vote' : `${needed} of ${voters.length} votes`;
    const why = `A candidate needs ${votes} to win the election.`;
    return { title: 'The cluster has no leader.', why, isHealthy: true };
  }
  const others = whole.servers
    .map(({ id }) => id)
    .filter((id) => id !== leader.id && voters.includes(id));
  if (others.length === 0) {
    const why = 'It commits an entry as soon as it has stored it. No other server can take over.';
    return { title: `${leader.id} is the leader, and the only voter.`, why, isHealthy: true };
  }
  const followers = others.length === 1 ? 'is a follower' : 'are followers';
  const stored =
    voters.length === 1 ? 'the only voter stores' : `${needed} of ${voters.length} servers store`;
  return {
    title: `${leader.id} is the leader; ${formatList(others)} ${followers}.`,
    why:
      'They replicate the values that clients write: A, B, C… ' +
      `An entry is committed once ${stored} it. What if the leader fails?`,
    isHealthy: true,
  };
}
