/** Decides whether to advise a recovery, and from which server. */

import { humanizeCount } from '../../../internal/text.ts';
import type { AdminStatus } from '../admin-status.ts';
import { RUNBOOKS, runbooksFor } from '../runbooks.ts';
import { cliInvocation, step } from './advice.ts';
import {
  byNewestLog,
  type ClusterView,
  idsOf,
  isUnobserved,
  namesOf,
  type ServerView,
} from './cluster-view.ts';
import type { Advice, Finding } from './diagnosis-types.ts';
import { movedAdvice } from './move-findings.ts';
import { toleranceOf } from './summary.ts';

/** A nonvoter sends no requests, so the servers that have missed its addition may not know of it. */
const askOmitted = ({ reference }: Pick<ClusterView, 'reference'>): Advice[] =>
  reference?.isReplica
    ? []
    : [
        'before any recovery, run status on every surviving server that is not shown here, ' +
          'non-voters too, and use the newest log: first by term, and then by entry',
      ];

/** The index alone would mislead: a deposed leader can have the longest log. */
const endOf = ({ lastIndex, lastTerm }: AdminStatus): string =>
  `entry ${humanizeCount(lastIndex)} of term ${lastTerm}`;

/** A server without the admin API does not report the term of its last entry. */
const hasRaftOnly = (servers: readonly ServerView[]): boolean =>
  servers.some(({ condition }) => condition === 'raft-only');

/**
 * The running member with the newest log, which is the only one that `recover` accepts. An emptied
 * voter has it if a leader sent it more than an intact member has.
 */
function survivorOf(servers: readonly ServerView[]): ServerView | undefined {
  const intact = servers.filter(({ isWorking, isMember }) => isWorking && isMember);
  const emptied = servers.filter(({ condition }) => condition === 'emptied');
  const running = intact.length === 0 ? [] : [...intact, ...emptied];
  const [newest] = running.flatMap(({ status }) => status ?? []).toSorted(byNewestLog);
  return running.find(({ status }) => status === newest);
}

/** Advises `recover` as a last resort, and only if no running server can have a newer log. */
export function recoveryAdvice({ servers, clusterID, reference }: ClusterView): Advice[] {
  const runbooks = runbooksFor(reference?.isReplica);
  const hasWrongID = ({ response }: ServerView): boolean =>
    response.kind === 'status' &&
    response.status.hasData &&
    response.status.clusterID === clusterID &&
    !servers.some(({ id, isMember }) => isMember && id === response.status.id);
  const unverified = servers.filter(
    (server) =>
      ['starting', 'rejected'].includes(server.condition) ||
      (server.condition === 'id-mismatch' && hasWrongID(server)),
  );
  if (unverified.length > 0)
    return [`first follow the advice for ${namesOf(unverified)}, then check again`];
  if (hasRaftOnly(servers)) {
    return [`if the missing servers are permanently lost, see ${RUNBOOKS.recoverInCode}`];
  }
  const survivor = survivorOf(servers);
  if (!survivor?.status) {
    return [`if all data is permanently lost, restore a backup: see ${runbooks.allDataLost}`];
  }
  const { id, status: newest } = survivor;
  const others = servers.filter((one) => one.isMember && one !== survivor);
  const unobserved = others.filter(isUnobserved);
  const check = `check ${namesOf(unobserved)} first, and do not recover while an unreachable server is still running: it may have a newer log`;
  return [
    ...(unobserved.length > 0 ? [check] : []),
    ...askOmitted({ reference }),
    step(
      `ONLY if the missing servers are permanently lost, recover from ${id}, which has the newest log of the ` +
        `reachable servers. Writes after ${endOf(newest)} will be lost. ` +
        `Follow ${runbooks.quorumLoss}`,
      ['recover'],
      [id, ...idsOf(newest.isReplica ? unobserved : others)],
    ),
  ];
}

/** Never suggest `recover` here: during a partition it causes split brain. Refer to the runbook. */
export function conditionalRecovery(cluster: ClusterView): Advice[] {
  return toleranceOf(cluster.counts) >= 0 ? [] : recoveryRunbook(cluster);
}

/** Cites the runbook and its survivor, unless another finding is about a server that may be newer. */
export function recoveryRunbook(cluster: ClusterView): Advice[] {
  const { servers, reference, unlisted } = cluster;
  const runbooks = runbooksFor(reference?.isReplica);
  // A member that has moved to another's address also has its own row, where its log is compared.
  const isCompared = ({ id, address }: AdminStatus): boolean =>
    servers.some(
      (one) => one.isWorking && one.isMember && one.id === id && one.status?.address === address,
    );
  // A server that has lost its disk returns empty, and often with a new ID.
  const mayHaveNewerLog = servers.some(({ condition, response }) =>
    condition === 'id-mismatch'
      ? response.kind !== 'status' || (response.status.hasData && !isCompared(response.status))
      : ['starting', 'rejected', 'cluster-mismatch'].includes(condition),
  );
  if (mayHaveNewerLog || unlisted.length > 0) return [];
  const premise =
    'ONLY if you have confirmed that the missing servers and their disks are permanently lost';
  if (hasRaftOnly(servers)) return [`${premise}, see ${RUNBOOKS.recoverInCode}`];
  const survivor = survivorOf(servers);
  if (survivor === undefined) return [`${premise}, restore a backup: see ${runbooks.allDataLost}`];
  const end = survivor.status ? `, up to ${endOf(survivor.status)}` : '';
  return [
    ...movedAdvice(cluster),
    ...askOmitted(cluster),
    step(
      `${premise}, follow ${runbooks.quorumLoss}. ` +
        `Of the reachable servers, ${survivor.id} has the newest log${end}`,
      ['follow-runbook'],
      [survivor.id],
    ),
  ];
}

/** Points to each server that may have a newer log than those that were found. */
export function unlistedFindings({ unlisted, reference }: ClusterView): Finding[] {
  return unlisted.map(({ id, address }) => ({
    code: 'server-unlisted',
    id,
    cause: `${id} at ${address} may have a newer log, but no reachable server lists it there. It may have joined or moved since they had a leader.`,
    advice: [
      `run ${cliInvocation('status', address)}, and follow that advice instead of this`,
      `if ${id} is stopped, start it with its data`,
      // A member that refuses this leader may accept one that it lists. Replicas always return a status.
      ...(reference?.isReplica
        ? []
        : [
            `if this persists, and ${id} returns no status, but its log shows that it leads, restart it with its data, so that another voter can lead`,
          ]),
      `ONLY if ${id} is permanently lost or belongs to another cluster, and the quorum is lost, follow ${RUNBOOKS.quorumLoss}`,
    ],
  }));
}
