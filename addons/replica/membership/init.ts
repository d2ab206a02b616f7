import { RaftError } from '../../../internal/raft-error.ts';
import { cliCommand } from '../../../internal/shell-command.ts';
import { isError } from '../../../internal/type-guards.ts';
import { hasCause, hasCode } from '../../../raft/internal.ts';
import { REPLICA_RUNBOOKS } from '../../admin/runbooks.ts';
import type { GossipView } from './gossip-view.ts';
import { type Introductions, membersIn, respondersIn } from './introduction.ts';
import type { PhaseSettings } from './phase-types.ts';
import { type WaitReason, waitReason, withErrors } from './wait-reason.ts';

/** What an empty replica has learned about the others in one round. */
interface Round {
  readonly settings: Pick<PhaseSettings, 'id' | 'peers' | 'expect'>;
  readonly responses: Introductions;
  readonly gossip: GossipView | null;
}

/** Creates the error of an `init` that must not create a cluster. */
export function initRefusal(reason: string): RaftError {
  return new RaftError('ERR_CANT_BOOTSTRAP', `cannot create a cluster: ${reason}`);
}

/** Returns the error that ends an `init` because a cluster exists or is being created, if any. */
export function whyInitFails(round: Round): RaftError | null {
  const { settings, responses } = round;
  const [member] = membersIn(responses);
  if (member !== undefined) return initRefusal(`${member.id} already belongs to one`);
  const rival = respondersIn(responses).find((one) => one.isInitializing && one.id < settings.id);
  if (rival !== undefined) return initRefusal(`init is already running on ${rival.id}`);
  const remembered = describeRememberedMembers(round);
  return remembered === null ? null : initRefusal(remembered);
}

/**
 * Returns what an `init` is still waiting for, or `null` if it can create the cluster. A replica
 * that does not respond may hold the data of an existing one.
 */
export function whyInitWaits(round: Round): WaitReason | null {
  const { settings, responses } = round;
  const { id, peers, expect } = settings;
  const responders = respondersIn(responses);
  const waitFor = (what: string) => withCauses(waitReason(`init is waiting for ${what}`), round);
  const missing = [...peers.keys()].filter(
    (peer) => peer !== id && !responders.some((one) => one.id === peer),
  );
  if (missing.length > 0) return waitFor(missing.join(', '));
  const found = new Set([
    id,
    ...responders.flatMap((one) => (one.expect === expect ? one.id : [])),
  ]);
  if (expect !== null && found.size < expect) {
    const names = [...found].sort().join(', ');
    return waitFor(`${expect} replicas with the same discover.expect, but found only ${names}`);
  }
  if ([...responses.values()].some((one) => hasCode(one, 'ERR_NOT_STARTED'))) {
    return waitFor('a replica that is still starting');
  }
  // Each replica announces its `init` before it queries the others, so of two concurrent calls, at
  // least one sees the other. The one with the higher ID then fails, unless it has already won.
  const rival = responders.find((one) => one.isInitializing);
  return rival === undefined ? null : waitFor(`a concurrent init on ${rival.id}`);
}

/** The wait reason of an empty initial voter that cannot reach any member. */
export function waitingForCluster(round: Round): WaitReason {
  const reason = waitReason('this replica has no data, and found no cluster', 'no-cluster');
  const { text, codes } = withCauses(reason, round);
  const remembered = describeRememberedMembers(round);
  if (remembered !== null) return waitReason(`${text}: ${remembered}`, ...codes);
  const { peers } = round.settings;
  const [firstID = ''] = [...peers.keys()].sort();
  return waitReason(
    `${text}. If the cluster already exists, check the data path, the mount and the network. ` +
      `Only if it is new, start all replicas and run: ${cliCommand('init', peers.get(firstID) ?? 'ADDRESS')}`,
    ...codes,
  );
}

/** Lost members are indistinguishable from partitioned ones, so an operator must decide. */
function describeRememberedMembers({ responses, gossip }: Round): string | null {
  const responded = new Set(respondersIn(responses).map(({ id }) => id));
  const names = gossip?.members.flatMap(({ id }) => (responded.has(id) ? [] : id)) ?? [];
  if (names.length === 0) return null;
  return (
    `gossip remembers the members ${names.sort().join(', ')}. Start them. If they are ` +
    `permanently lost, stop all replicas, and follow ${REPLICA_RUNBOOKS.allDataLost}`
  );
}

/**
 * Appends the errors of a round. By default, Kubernetes publishes a pod's name only once it is
 * ready, but a replica becomes ready only after reaching its peers by name.
 */
function withCauses(reason: WaitReason, { responses, gossip }: Round): WaitReason {
  const errors = [...responses.values()].filter(isError);
  const { text, codes } = withErrors(reason, [...errors, gossip?.lastError]);
  const hint = errors.some((error) => hasCause(error, ['ENOTFOUND', 'EAI_AGAIN']))
    ? ' (in Kubernetes, the service needs publishNotReadyAddresses: true)'
    : '';
  return waitReason(text + hint, ...codes);
}
