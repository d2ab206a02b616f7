import { brokenAgain } from './again.ts';
import { brokenAnswers } from './clients.ts';
import { brokenClusters } from './clusters.ts';
import { brokenElections } from './elections.ts';
import { brokenWhenFull } from './full.ts';
import { brokenLater } from './later.ts';
import { brokenLimits } from './limits.ts';
import { brokenMajorities } from './majorities.ts';
import { brokenMembership } from './membership.ts';
import type { Mutant } from './mutant.ts';
import { brokenNewVoters } from './new-voters.ts';
import { brokenReplication } from './replication.ts';
import { brokenRules } from './rules.ts';
import { brokenSegments } from './segments.ts';
import { brokenSenders } from './senders.ts';
import { brokenStorage } from './storage.ts';
import { brokenTransport } from './transport.ts';
import { brokenUnseen } from './unseen.ts';
import { brokenUnseenLast } from './unseen-last.ts';
import { brokenUnseenStore } from './unseen-store.ts';

/** Every bug that is planted on purpose. */
export const mutants: readonly Mutant[] = [
  ...brokenRules,
  ...brokenElections,
  ...brokenSenders,
  ...brokenReplication,
  ...brokenMembership,
  ...brokenMajorities,
  ...brokenClusters,
  ...brokenNewVoters,
  ...brokenAnswers,
  ...brokenStorage,
  ...brokenSegments,
  ...brokenLimits,
  ...brokenWhenFull,
  ...brokenTransport,
  ...brokenUnseen,
  ...brokenAgain,
  ...brokenLater,
  ...brokenUnseenStore,
  ...brokenUnseenLast,
];
