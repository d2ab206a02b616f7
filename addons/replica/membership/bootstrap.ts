import type { ServerAddress, ServerID } from '../../../index.ts';
import { QUORATE } from '../../../internal/text.ts';
import { isError } from '../../../internal/type-guards.ts';
import { hasCause } from '../../../raft/internal.ts';
import { RUNBOOKS } from '../../admin/runbooks.ts';
import type { GossipView } from './gossip-view.ts';
import {
  describeClusterConflict,
  type Introduction,
  type Introductions,
  membersIn,
} from './introduction.ts';
import type { NodeView, PhaseSettings } from './phase-types.ts';
import { errorCodesOf, type WaitReason, waitReason, withErrors } from './wait-reason.ts';

type InitialVoters = ReadonlyMap<ServerID, ServerAddress>;
type Settings = Pick<PhaseSettings, 'id' | 'peers' | 'join' | 'expect' | 'bootstrap'>;

/** True for an initial voter: a replica with `peers` or `discover.expect`. */
export function isInitialVoter({ join, expect }: Settings): boolean {
  return join === null && expect !== 0;
}

/** True if a replica's options let it take part in creating an empty cluster. */
export function mayBootstrap(settings: Settings): boolean {
  return settings.bootstrap && isInitialVoter(settings);
}

/** The wait reason of an empty replica with `bootstrap: false` that cannot reach any member. */
function waitingForExistingCluster(
  responses: Introductions,
  gossip: GossipView | null,
): WaitReason {
  const { text, codes } = withErrors(
    waitReason(
      'this replica has no data and bootstrap is false, so it waits for an existing cluster',
    ),
    [...responses.values(), gossip?.lastError],
  );
  return waitReason(
    `${text}. ` +
      'If the cluster exists: (1) check the data directory; (2) check the network; (3) check that ' +
      'peers or seeds include every voter. If no replica has data, restore a backup: see ' +
      `${RUNBOOKS.allDataLost}. Set bootstrap: true only to create a new, empty cluster`,
    'bootstrap-disabled',
    ...codes,
  );
}

/** Returns the initial voters, including this replica, from `peers` or gossip, sorted by ID. */
export function listInitialVoters({ peers }: Settings, gossip: GossipView | null): InitialVoters {
  const others = [...(gossip?.others ?? [])].filter(([id]) => gossip?.initialVoters.has(id));
  return new Map([...others, ...peers].sort(([one], [other]) => (one < other ? -1 : 1)));
}

/**
 * Decides when an empty replica bootstraps a cluster: it must have the lowest ID among the initial
 * voters, and all of them must report that they are empty. An unresponsive one might hold an
 * existing cluster's data.
 */
export class Bootstrap {
  readonly #settings: Settings;
  /** The peers' process names, if all were empty in the previous round. */
  #emptyProcesses: string | null = null;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  /**
   * Called after a round that found no cluster. Returns the reason to wait, or `null` to bootstrap
   * now. A reason with empty text means that only a confirming round is needed.
   */
  reasonToWait(
    own: Introduction,
    responses: Introductions,
    gossip: GossipView | null,
  ): WaitReason | null {
    if (!this.#settings.bootstrap) return waitingForExistingCluster(responses, gossip);
    const before = this.#emptyProcesses;
    this.#emptyProcesses = null;
    const discoveryReason = gossip && discoveryWaitReason(this.#settings.expect ?? 0, gossip);
    if (discoveryReason !== null)
      return withErrors(discoveryReason, [...responses.values(), gossip?.lastError]);
    const initialVoters = [...listInitialVoters(this.#settings, gossip)];
    const others = initialVoters.filter(([id]) => id !== own.id);
    const problems = others.flatMap(
      ([id, at]) => peerWaitReason(own, id, at, responses.get(at)) ?? [],
    );
    if (problems.length > 0) {
      const text = problems.map((problem) => problem.text).join('; ');
      return waitReason(text, ...problems.flatMap(({ codes }) => codes));
    }
    if (initialVoters[0]?.[0] !== own.id)
      return waitReason(`waiting for ${initialVoters[0]?.[0]} to bootstrap the cluster`);
    // Responses are not simultaneous: one voter may report "empty" and then receive data before
    // another loses its disk and also reports "empty". A running process never loses data, so if
    // the same processes report "empty" in two rounds, all were empty between those rounds.
    this.#emptyProcesses = others.map(([, at]) => Object(responses.get(at)).process).join();
    return others.length === 0 || this.#emptyProcesses === before ? null : waitReason('');
  }

  /** Discards the previous round's result, because a cluster has since been found. */
  reset(): void {
    this.#emptyProcesses = null;
  }
}

function peerWaitReason(
  own: Introduction,
  id: ServerID,
  address: ServerAddress,
  response: Introduction | Error | undefined,
): WaitReason | null {
  if (response === undefined) return waitReason(`${id} at ${address} has not responded`);
  if (isError(response))
    return waitReason(
      `${id} is not responding: ${response.message}${dnsHint(response)}`,
      ...errorCodesOf([response]),
    );
  if (response.id !== id)
    return waitReason(`server ID mismatch at ${address}: expected ${id}, got ${response.id}`);
  if (response.initialVoters === '')
    return waitReason(`${id} has bootstrap: false, and waits for an existing cluster`);
  if (response.initialVoters === own.initialVoters) return null;
  return waitReason(
    `${id} was started with different peers: ${response.initialVoters}; this replica has ${own.initialVoters}`,
    'initial-voters-misconfigured',
  );
}

/**
 * Returns a hint for DNS failures. By default, Kubernetes publishes a pod's name only once it is
 * ready, but a replica becomes ready only after reaching its peers by name.
 */
function dnsHint(error: Error): string {
  if (!hasCause(error, ['ENOTFOUND', 'EAI_AGAIN'])) return '';
  return ' (in Kubernetes, the service needs publishNotReadyAddresses: true)';
}

/**
 * Returns why gossip cannot yet determine the initial voters, or `null` if it can. Exactly `expect`
 * replicas set that option, so a replica that sees that many has seen them all.
 */
function discoveryWaitReason(
  expect: number,
  { initialVoters, members }: GossipView,
): WaitReason | null {
  if (members.length > 0) {
    // Lost members are indistinguishable from partitioned ones, so an operator must decide.
    const names = members
      .map(({ id }) => id)
      .sort()
      .join(', ');
    const remedy = `if they are permanently lost, stop all replicas, including removed ones, and follow ${RUNBOOKS.allDataLost}`;
    return waitReason(
      `no cluster member is responding, but gossip remembers ${names}: start them; ${remedy}`,
      'members-remembered',
    );
  }
  for (const [id, other] of initialVoters) {
    if (other !== expect)
      return waitReason(`discover.expect mismatch: ${id} has ${other}, this replica has ${expect}`);
  }
  const count = initialVoters.size + 1;
  if (count === expect) return null;
  if (count < expect) return waitReason(`${count} of ${expect} replicas discovered`);
  const names = `this one, ${[...initialVoters.keys()].join(', ')}`;
  const text = `expected ${expect} replicas with discover.expect, got ${count} (${names})`;
  const advice =
    `set it on exactly ${expect}. If any replica has data, include that replica. Otherwise, ` +
    'the empty replicas may bootstrap a second cluster';
  return waitReason(`${text}: ${advice}`, 'initial-voters-misconfigured');
}

/**
 * Returns why a new cluster cannot finish bootstrapping and open for requests, or `null` if it can.
 * All initial voters must have been promoted, so that every write has the intended redundancy, and
 * no replica may know of another cluster with the same name.
 */
export function whyStillBootstrapping(
  { id, peers, join, expect }: Settings,
  { clusterID, voters }: NodeView,
  responses: Introductions,
  gossip: GossipView | null,
): WaitReason | null {
  const members = membersIn(responses);
  const remembered =
    gossip?.members.filter((one) => !members.some(({ id }) => id === one.id)) ?? [];
  const conflict = describeClusterConflict([{ id, clusterID }, ...members, ...remembered]);
  if (conflict !== null)
    return waitReason(`bootstrap is blocked because ${conflict}`, 'several-clusters');
  if (expect === 0 || (join !== null && peers.size === 1)) {
    return waitReason(
      'an initial voter must complete the bootstrap: start this replica with peers or discover.expect',
      'initial-voters-misconfigured',
    );
  }
  const nonvoters = members.filter(({ suffrage }) => suffrage === 'nonvoter').map((one) => one.id);
  const missing = [...peers.keys()].filter(
    (one) => !voters.includes(one) && !nonvoters.includes(one),
  );
  const copies = members.filter((one) => missing.includes(one.id) && one.suffrage === 'voter');
  if (copies.length > 0 && voters.length === 1) {
    const names = [id, ...copies.map((one) => one.id)].join(', ');
    const advice = `keep one, and run "${QUORATE} reset DIR" on the others: see ${RUNBOOKS.reset}`;
    return waitReason(
      `${names} have copies of one restored directory: ${advice}`,
      'copied-directory',
    );
  }
  const prefix = 'the cluster is waiting for its initial voters';
  const waiting = (detail: string) =>
    withErrors(waitReason(`${prefix}: ${detail}`), responses.values());
  if (missing.length > 0) return waiting(`start ${missing.join(', ')}`);
  return voters.length < (expect ?? 0)
    ? waiting(`${voters.length} of ${expect} have joined`)
    : null;
}
