/** Chooses the clusters of a run. */
import type { Random } from '../../../internal/random.ts';
import { oneOf } from '../../../testing/sim/world/one-of.ts';

/** The fraction of runs with a second cluster, which has the same server IDs. */
const NEIGHBOR_FRACTION = 0.3;

/** What one cluster is like, and what is in store for it. */
export interface SitePlan {
  /** The number of voters. */
  readonly nodes: number;
  readonly hasNonvoter: boolean;
  readonly hasNeighbor: boolean;
  readonly origin: 'init' | 'founders' | 'migrated';
  /** Which voters of a migrated cluster have kept `earlierID`, from an earlier migration. */
  readonly holders: 'none' | 'one' | 'most';
  readonly earlierID: string;
  /** True if the third voter still runs Go. */
  readonly hasGoServer: boolean;
  /** True if a member never starts, so that no new ID is assigned until it is removed. */
  readonly hasAbsentMember: boolean;
  /** True if the first configuration lists names, and not what the servers advertise. */
  readonly hasAliases: boolean;
  /** True if some starts call `serveCluster` late. */
  readonly servesLate: boolean;
  /**
   * How long servers lack `serveCluster`: until they agree before the faults, until some time
   * during the faults, or until they agree again afterward. In the last case, none moves.
   */
  readonly plainUntil: 'formed' | 'midway' | 'healed' | null;
  /** No voter is lost in such a cluster, because an operator could not vouch for the others. */
  readonly hasCopies: boolean;
  /** True for many calls and frequent faults. */
  readonly isBusy: boolean;
  /** True if a restart forgets the commit index. */
  readonly isForgetful: boolean;
  /** True if the faults begin before the cluster exists. */
  readonly hasEarlyFaults: boolean;
  /** Later, a cluster is rarely whole enough for a loss, and its log has more than a few entries. */
  readonly firstFault: 'loss' | 'mass-move' | null;
}

/** How a cluster relates to the others of its run. */
type Part = 'alone' | 'with an ID' | 'without an ID';

const ORIGINS: Record<Part, readonly [SitePlan['origin'], ...SitePlan['origin'][]]> = {
  alone: ['init', 'init', 'init', 'founders', 'migrated', 'migrated'],
  'with an ID': ['init', 'founders', 'migrated', 'migrated'],
  'without an ID': ['migrated'],
};

function drawPlan(random: Random, part: Part, earlierID: string): SitePlan {
  const chance = (fraction: number): boolean => random.next() < fraction;
  const isAlone = part === 'alone';
  const nodes = oneOf(random, isAlone ? [3, 3, 3, 3, 3, 5, 5, 4, 2, 1] : [3, 3, 3, 3, 3, 3, 3, 5]);
  const origin = oneOf(random, ORIGINS[part]);
  const isMigrated = origin === 'migrated';
  const hasAliases = origin !== 'init' && chance(isAlone ? 0.4 : 0.2);
  const isPlain = origin !== 'init' && chance(hasAliases ? 0.6 : isAlone ? 0.1 : 0.35);
  const plainUntil = isPlain
    ? oneOf<SitePlan['plainUntil']>(random, ['formed', 'midway', isAlone ? 'healed' : 'midway'])
    : null;
  const hasCopies = isAlone && nodes >= 3 && (plainUntil ?? 'formed') === 'formed' && chance(0.4);
  const mayLackID = isMigrated && part !== 'with an ID';
  const hasGoServer = mayLackID && nodes >= 3 && !hasCopies && chance(isAlone ? 0.6 : 0.3);
  const hasAbsentMember = mayLackID && !hasGoServer && chance(isAlone ? 0.2 : 0.9);
  // Of five voters, one can miss a move. If only some had the ID, the next move could need a recovery.
  const hasHolders =
    !(hasAbsentMember && nodes > 3) && chance(part === 'without an ID' ? 0.2 : 0.5);
  const isSpelledAlike = origin !== 'founders' || !hasAliases;
  const mayStartEarly =
    isAlone && !hasCopies && (plainUntil === 'healed' || (isSpelledAlike && !isPlain));
  const mayLose = !hasCopies && chance(0.35);
  return {
    nodes,
    hasNonvoter: chance(0.35),
    hasNeighbor: !isAlone,
    origin,
    holders: hasHolders ? oneOf(random, ['one', 'one', 'most'] as const) : 'none',
    earlierID,
    hasGoServer,
    hasAbsentMember,
    hasAliases,
    servesLate: chance(isAlone ? 0.3 : 0.6),
    plainUntil,
    hasCopies,
    isBusy: isAlone && chance(0.2),
    isForgetful: chance(0.35),
    hasEarlyFaults: mayStartEarly && chance(0.3),
    firstFault: origin === 'founders' && chance(0.5) ? 'mass-move' : mayLose ? 'loss' : null,
  };
}

/** Returns the plan of one cluster, or of two. Of two, one gets its ID at once, and the other rarely. */
export function drawPlans(random: Random): [SitePlan] | [SitePlan, SitePlan] {
  if (random.next() >= NEIGHBOR_FRACTION) return [drawPlan(random, 'alone', '0123456789abcdef')];
  return [
    drawPlan(random, random.next() < 0.8 ? 'without an ID' : 'with an ID', '0123456789abcdef'),
    drawPlan(random, random.next() < 0.9 ? 'with an ID' : 'without an ID', 'fedcba9876543210'),
  ];
}

/** Names what the summary of a search counts. */
export function traitsOf(plan: SitePlan): string[] {
  const traits = {
    [plan.hasGoServer ? 'beside Go' : plan.origin]: true,
    'beside another cluster': plan.hasNeighbor,
    aliases: plan.hasAliases,
    'late serveCluster': plan.servesLate,
    'without serveCluster': plan.plainUntil !== null,
  };
  return Object.keys(traits).filter((name) => traits[name]);
}
