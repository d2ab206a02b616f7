import type { Invariant } from '../checker/invariant-checker.ts';
import { abortedCallsSettle } from './clients/aborted-calls-settle.ts';
import { accurateOutcomes } from './clients/accurate-outcomes.ts';
import { applyBeforeReply } from './clients/apply-before-reply.ts';
import { barrierWaits } from './clients/barrier-waits.ts';
import { everyFutureSettlesOnce } from './clients/every-future-settles-once.ts';
import { linearReads } from './clients/linear-reads.ts';
import { readsAreConfirmed } from './clients/reads-are-confirmed.ts';
import { verifiedLeader } from './clients/verified-leader.ts';
import { electedByMajority } from './election/elected-by-majority.ts';
import { electionRestriction } from './election/election-restriction.ts';
import { electionSafety } from './election/election-safety.ts';
import { leaderCompleteness } from './election/leader-completeness.ts';
import { leaderLeaseEnforced } from './election/leader-lease-enforced.ts';
import { leaderSendsCurrentLog } from './election/leader-sends-current-log.ts';
import { leaderStickiness } from './election/leader-stickiness.ts';
import { messageTermsMonotonic } from './election/message-terms-monotonic.ts';
import { noCampaignWhileReplaying } from './election/no-campaign-while-replaying.ts';
import { noPrematureCampaign } from './election/no-premature-campaign.ts';
import { oneVotePerTerm } from './election/one-vote-per-term.ts';
import { onlyVotersCampaign } from './election/only-voters-campaign.ts';
import { postponedElectionsBounded } from './election/postponed-elections-bounded.ts';
import { preVotePreservesLastContact } from './election/pre-vote-preserves-last-contact.ts';
import { timeoutsEnforced } from './election/timeouts-enforced.ts';
import { acknowledgedEntriesRetained } from './log/acknowledged-entries-retained.ts';
import { commitIndexMatches } from './log/commit-index-matches.ts';
import { commitRequiresQuorumAcks } from './log/commit-requires-quorum-acks.ts';
import { committedNeverTruncated } from './log/committed-never-truncated.ts';
import { committedOnQuorum } from './log/committed-on-quorum.ts';
import { heartbeatsDoNotWait } from './log/heartbeats-do-not-wait.ts';
import { leaderAppendOnly } from './log/leader-append-only.ts';
import { logMatching } from './log/log-matching.ts';
import { logTermsMonotonic } from './log/log-terms-monotonic.ts';
import { monotonic } from './log/monotonic.ts';
import { noFutureTermEntries } from './log/no-future-term-entries.ts';
import { noLogGaps } from './log/no-log-gaps.ts';
import { persistBeforeReply } from './log/persist-before-reply.ts';
import { requestsHaveLimits } from './log/requests-have-limits.ts';
import { termsBeginWithANoop } from './log/terms-begin-with-a-noop.ts';
import { acknowledgedChangesCommitted } from './membership/acknowledged-changes-committed.ts';
import { intactServersCount } from './membership/intact-servers-count.ts';
import { latestConfigurationActive } from './membership/latest-configuration-active.ts';
import { newVotersHaveCaughtUp } from './membership/new-voters-have-caught-up.ts';
import { oneClusterID } from './membership/one-cluster-id.ts';
import { oneServerAtATime } from './membership/one-server-at-a-time.ts';
import { oneUncommittedConfiguration } from './membership/one-uncommitted-configuration.ts';
import { ownRequestsRejected } from './membership/own-requests-rejected.ts';
import { readyOnlyAfterReadmission } from './membership/ready-only-after-readmission.ts';
import { removedLeadersStepDown } from './membership/removed-leaders-step-down.ts';
import { failedRestoresHaveNoEffect } from './snapshot/failed-restores-have-no-effect.ts';
import { logAgreesWithSnapshot } from './snapshot/log-agrees-with-snapshot.ts';
import { oldSnapshotsAreRemoved } from './snapshot/old-snapshots-are-removed.ts';
import { restoreMetaMatches } from './snapshot/restore-meta-matches.ts';
import { restoresAreConfirmed } from './snapshot/restores-are-confirmed.ts';
import { sentSnapshotsWithinLog } from './snapshot/sent-snapshots-within-log.ts';
import { snapshotConfigurationMatches } from './snapshot/snapshot-configuration-matches.ts';
import { snapshotEqualsReplay } from './snapshot/snapshot-equals-replay.ts';
import { snapshotTermMatches } from './snapshot/snapshot-term-matches.ts';
import { fsmCallsSerialized } from './state-machine/fsm-calls-serialized.ts';
import { stateMachineSafety } from './state-machine/state-machine-safety.ts';
import { stateOrdering } from './state-machine/state-ordering.ts';
import { corruptionIsFatal } from './stopping/corruption-is-fatal.ts';
import { diskFailureIsFatal } from './stopping/disk-failure-is-fatal.ts';
import { hungDiskIsFatal } from './stopping/hung-disk-is-fatal.ts';
import { noSpuriousShutdown } from './stopping/no-spurious-shutdown.ts';
import { noElectionAfterTransfer } from './transfer/no-election-after-transfer.ts';
import { noWritesDuringATransfer } from './transfer/no-writes-during-a-transfer.ts';
import { oneElectionPerTransfer } from './transfer/one-election-per-transfer.ts';
import { transferTargetUpToDate } from './transfer/transfer-target-up-to-date.ts';

/** The invariants checked after every event. */
export const invariants: readonly Invariant[] = [
  electionSafety,
  oneVotePerTerm,
  ownRequestsRejected,
  leaderAppendOnly,
  logMatching,
  leaderCompleteness,
  stateMachineSafety,
  snapshotEqualsReplay,
  oneClusterID,
  oneUncommittedConfiguration,
  latestConfigurationActive,
  newVotersHaveCaughtUp,
  preVotePreservesLastContact,
  monotonic,
  stateOrdering,
  committedOnQuorum,
  persistBeforeReply,
  diskFailureIsFatal,
  committedNeverTruncated,
  noLogGaps,
  logAgreesWithSnapshot,
  leaderSendsCurrentLog,
  noSpuriousShutdown,
  corruptionIsFatal,
  linearReads,
  barrierWaits,
  leaderLeaseEnforced,
  heartbeatsDoNotWait,
  hungDiskIsFatal,
  verifiedLeader,
  accurateOutcomes,
  acknowledgedChangesCommitted,
  everyFutureSettlesOnce,
  noElectionAfterTransfer,
  messageTermsMonotonic,
  electionRestriction,
  termsBeginWithANoop,
  transferTargetUpToDate,
  electedByMajority,
  commitRequiresQuorumAcks,
  readsAreConfirmed,
  snapshotConfigurationMatches,
  commitIndexMatches,
  onlyVotersCampaign,
  oneServerAtATime,
  applyBeforeReply,
  leaderStickiness,
  acknowledgedEntriesRetained,
  noFutureTermEntries,
  noPrematureCampaign,
  abortedCallsSettle,
  failedRestoresHaveNoEffect,
  noWritesDuringATransfer,
  oldSnapshotsAreRemoved,
  removedLeadersStepDown,
  requestsHaveLimits,
  snapshotTermMatches,
  restoreMetaMatches,
  timeoutsEnforced,
  oneElectionPerTransfer,
  logTermsMonotonic,
  fsmCallsSerialized,
  sentSnapshotsWithinLog,
  postponedElectionsBounded,
  restoresAreConfirmed,
  noCampaignWhileReplaying,
  intactServersCount,
  readyOnlyAfterReadmission,
];
