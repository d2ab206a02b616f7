/**
 * The runbook sections that advice cites. A procedure that involves several servers is written only
 * there: a message gives the finding, any warning, the first safe action and the section.
 *
 * Write each citation in full, so that `dev/lint/repository.test.ts` can check that it exists.
 */
export const RUNBOOKS = Object.freeze({
  allDataLost: 'docs/operations/disaster-recovery.md#all-data-is-gone',
  applyThrows: 'docs/operations/troubleshooting.md#the-state-machine-throws',
  changedAddress: 'docs/operations/membership.md#change-ip-address',
  clusterMismatch: 'docs/operations/troubleshooting.md#cluster-id-mismatch',
  copiedVolumes: 'docs/operations/backup-and-restore.md#start-a-cluster-from-copied-volumes',
  corruptSnapshot: 'docs/operations/disaster-recovery.md#start-without-a-corrupt-snapshot',
  divergedLog: 'docs/operations/troubleshooting.md#a-server-has-diverged',
  divergedState: 'docs/operations/troubleshooting.md#servers-have-different-state',
  fullDisk: 'docs/operations/troubleshooting.md#the-disk-is-full',
  lateClusterID: 'docs/migration/mixed-clusters.md#wait-for-the-cluster-id',
  lostDisk: 'docs/operations/disaster-recovery.md#a-disk-is-lost',
  missingAfterMove: 'docs/operations/membership.md#a-voter-is-missing-after-a-move',
  newerRelease: 'docs/operations/upgrading.md#data-written-by-a-newer-release',
  onlyVoter: 'docs/operations/disaster-recovery.md#the-only-voter-is-corrupt',
  quorumLoss: 'docs/operations/disaster-recovery.md#recovering-from-quorum-loss',
  recoverInCode: 'docs/operations/disaster-recovery.md#recover-with-go-servers-or-a-custom-store',
  reset: 'docs/operations/disaster-recovery.md#reset-a-server',
  resetRefused: 'docs/operations/disaster-recovery.md#if-the-reset-is-refused',
  separateDisks: 'docs/operations/deployment.md#snapshots-on-another-disk',
  serverMismatch: 'docs/operations/troubleshooting.md#server-id-mismatch',
  snapshotWorker: 'docs/operations/troubleshooting.md#the-snapshot-worker-has-failed',
  stalledDisk: 'docs/operations/troubleshooting.md#a-disk-is-stalled',
  unknownMember: 'docs/concepts/identity.md#if-a-member-refuses-another',
  unrestorableSnapshot: 'docs/operations/troubleshooting.md#a-snapshot-cannot-be-restored',
});

/** The sections for replicas, which have their own version of some procedures. */
export const REPLICA_RUNBOOKS = Object.freeze({
  ...RUNBOOKS,
  allDataLost: 'docs/replicas/disaster-recovery.md#all-data-is-gone',
  clusterMismatch: 'docs/replicas/troubleshooting.md#cluster-id-mismatch',
  copiedVolumes: 'docs/replicas/backup-and-restore.md#start-replicas-from-copied-volumes',
  lostDisk: 'docs/replicas/disaster-recovery.md#a-disk-is-lost',
  quorumLoss: 'docs/replicas/disaster-recovery.md#recovering-from-quorum-loss',
  reset: 'docs/replicas/disaster-recovery.md#reset-a-replica',
  restore: 'docs/replicas/backup-and-restore.md#restore-replicas',
});

/**
 * Returns the sections for a kind of server. One of unknown kind gets the general pages, which link
 * to those for replicas.
 */
export function runbooksFor(isReplica = false): Record<keyof typeof RUNBOOKS, string> {
  return isReplica ? REPLICA_RUNBOOKS : RUNBOOKS;
}
