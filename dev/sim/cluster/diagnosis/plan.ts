/** Chooses the cluster of a diagnosis run. */
import type { Random } from '../../../../internal/random.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import type { SitePlan } from '../site-plan.ts';

/** A site, and how its programs are written. */
export interface DiagnosisPlan extends SitePlan {
  /** What the programs serve. In a mixed cluster, each serves either, or only Raft. */
  readonly serves: 'cluster' | 'admin' | 'mixed';
  /** True if the servers find each other through a `serverAddressProvider`. */
  readonly hasProvider: boolean;
  /** True if only the first founder bootstraps. */
  readonly hasOneFounder: boolean;
  /** True if one voter stays down from the beginning, and so learns no cluster ID. */
  readonly hasLateVoter: boolean;
  /** True if the disks have a size, and so can fill up. */
  readonly hasFiniteDisks: boolean;
  /** True if no client writes, except to test what `status` says. */
  readonly isIdle: boolean;
  /** True if the operator does not begin with the first line of a finding's advice. */
  readonly isHasty: boolean;
  readonly faults: number;
}

/** What only a site's own faults and services use. */
const UNUSED = {
  hasNeighbor: false,
  servesLate: false,
  plainUntil: null,
  hasCopies: false,
  isBusy: false,
  hasEarlyFaults: false,
  firstFault: null,
} as const;

/** Returns a random plan. */
export function drawDiagnosisPlan(random: Random): DiagnosisPlan {
  const chance = (fraction: number): boolean => random.next() < fraction;
  const nodes = oneOf(random, [3, 3, 3, 3, 3, 3, 3, 3, 5, 5, 4, 2, 1]);
  const serves = oneOf(random, ['cluster', 'cluster', 'admin', 'admin', 'mixed'] as const);
  const bootstrapped = oneOf(random, ['founders', 'migrated', 'migrated'] as const);
  const origin = serves === 'cluster' && chance(0.3) ? 'init' : bootstrapped;
  const isMigrated = origin === 'migrated';
  const hasGoServer = isMigrated && nodes >= 3 && chance(0.4);
  return {
    ...UNUSED,
    nodes,
    serves,
    origin,
    hasNonvoter: chance(0.2),
    holders: oneOf(random, ['none', 'none', 'one', 'most'] as const),
    earlierID: '0123456789abcdef',
    hasGoServer,
    hasAbsentMember: isMigrated && !hasGoServer && chance(0.25),
    hasAliases: origin !== 'init' && chance(0.35),
    isForgetful: chance(0.35),
    hasProvider: chance(0.2),
    hasOneFounder: origin === 'founders' && chance(0.3),
    hasLateVoter: origin !== 'init' && nodes >= 3 && chance(0.3),
    hasFiniteDisks: chance(0.3),
    isIdle: chance(0.4),
    faults: oneOf(random, [0, 1, 1, 2, 2, 2, 3, 3, 3, 4]),
    isHasty: chance(0.4),
  };
}

/** Names what the summary of a search counts. */
export function traitsOf(plan: DiagnosisPlan): string[] {
  const traits = {
    [`clusters on ${plan.serves}`]: true,
    'beside Go': plan.hasGoServer,
    'with names': plan.hasAliases,
    'with a provider': plan.hasProvider,
    'with a late voter': plan.hasLateVoter,
  };
  return Object.keys(traits).filter((name) => traits[name]);
}
