/**
 * Checks that a quorum is a majority of voters that are not moving, or else every voter. It judges
 * by what each disk has stored and where its machine was, never by how the node counted.
 */
import { utf8ToString } from '../../../internal/bytes.ts';
import type {
  Configuration,
  Server,
  ServerAddress,
  ServerID,
} from '../../../raft/configuration.ts';
import { decodeConfiguration } from '../../../raft/configuration-codec.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import type { Facts } from '../../../testing/sim/checker/facts.ts';
import type { Invariant } from '../../../testing/sim/checker/invariant-checker.ts';
import { type EntryFact, IN_SNAPSHOT } from '../../../testing/sim/checker/log-facts.ts';
import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import {
  describeServers,
  hasMajority,
  isVoter,
  voterIDs,
} from '../../../testing/sim/checker/reference-rules.ts';
import type { DiskImage } from '../../../testing/sim/disk/disk-image.ts';
import { resolveAlias } from './aliases.ts';
import type { GoneVoters } from './gone-voters.ts';

/** A server at one address. */
interface Place {
  readonly id: ServerID;
  readonly address: ServerAddress;
}

/** What the rule needs to know about a run. */
export interface RuleContext {
  idOf(machine: NodeView): ServerID;
  /** True if a server may count a plain majority, because it runs Go or is new to `serveCluster`. */
  isPlain(machine: NodeView): boolean;
  readonly gone: GoneVoters;
}

/** Returns the voters to which a configuration entry gives a new address. */
export function movedBy(facts: Facts, index: number, term: number): Server[] {
  const { type, data = null } = facts.entry(index, term) ?? {};
  if (type !== LogType.LogConfiguration || data === null) return [];
  const before = facts.configurationBefore(index, term);
  if (before === undefined) return [];
  return decodeConfiguration(data).servers.filter(
    ({ id, address }) => isVoter(before, id) && !lists(before, { id, address }),
  );
}

function lists({ servers }: Configuration, { id, address }: Place): boolean {
  return servers.some(
    (one) => one.id === id && resolveAlias(one.address) === resolveAlias(address),
  );
}

function describe(places: readonly Place[]): string {
  return places.map(({ id, address }) => `${id} at ${address}`).join(', ');
}

class QuorumRule {
  readonly #facts: Facts;
  readonly #context: RuleContext;
  /** Where each machine last started. */
  readonly #places = new Map<NodeView, Place>();
  /** What each machine had stored when it left an address. */
  readonly #departures: (Place & { readonly image: DiskImage })[] = [];
  /** The voters, by term and candidate's address. */
  readonly #votes = new Map<string, Place[]>();
  /** The terms whose leader may count a plain majority. */
  readonly #plainTerms = new Set<number>();

  constructor(facts: Facts, context: RuleContext) {
    this.#facts = facts;
    this.#context = context;
  }

  started(node: NodeView): void {
    const before = this.#places.get(node);
    if (before !== undefined && before.address !== node.address) {
      this.#departures.push({ ...before, image: node.disk.durable.clone() });
    }
    this.#places.set(node, { id: this.#context.idOf(node), address: node.address });
    // A server repeats its vote without another write.
    this.recordVote(node);
  }

  recordVote(node: NodeView): void {
    const { visible } = node.stableDisk;
    const place = this.#places.get(node);
    const key = `${visible.number('LastVoteTerm')} ${utf8ToString(visible.bytes('LastVoteCand'))}`;
    const voters = this.#votes.get(key) ?? [];
    if (place !== undefined && !voters.includes(place)) this.#votes.set(key, [...voters, place]);
  }

  /** Returns what is wrong with an election, or null. */
  judgeElection(node: NodeView, term: number): string | null {
    if (this.#context.isPlain(node)) this.#plainTerms.add(term);
    const [latest] = this.#facts.configurationsOf(node, 1);
    if (latest === undefined) return null;
    const { index, configuration } = latest;
    const entry = index > this.#facts.committedUpTo ? node.disk.issued.entry(index) : undefined;
    const moving = entry === undefined ? [] : movedBy(this.#facts, index, entry.term);
    const voters = this.#votes.get(`${term} ${node.address}`) ?? [];
    if (this.#isQuorum(term, configuration, moving, voters)) return null;
    return `${node.id} won term ${term} with ${describe(voters)}, of ${describeServers(configuration)}`;
  }

  /** Returns what is wrong with a commit, or null. */
  judgeCommit({ index, term, type, hash }: EntryFact): string | null {
    const facts = this.#facts;
    const current = facts.committedConfiguration(index);
    if (hash === IN_SNAPSHOT || current === undefined) return null;
    const holders = this.#holdersOf(index, term);
    const moving = movedBy(facts, index, term);
    const leaderTerm = facts.committedIn(index);
    if (this.#isQuorum(leaderTerm, current, moving, holders)) return null;
    // A leader counts by its latest configuration, which follows a move only once that is committed.
    const others = moving.length > 0 ? [] : this.#configurationsAfter(index);
    const before = type === LogType.LogConfiguration && facts.committedConfiguration(index - 1);
    if (before && voterIDs(before).length === 1) others.push(before);
    if (others.some((one) => this.#isQuorum(leaderTerm, one, [], holders))) return null;
    const what = moving.length > 0 ? `the move of ${describe(moving)}` : 'an entry';
    return `${what} was committed at ${index} by ${describe(holders)}, of ${describeServers(current)}`;
  }

  /** Returns what is wrong with the acknowledgments that a leader keeps as it writes `entry`, or null. */
  judgeMove({ id, raft, disk }: NodeView, entry: Log): string | null {
    if (entry.type !== LogType.LogConfiguration) return null;
    const followers = raft?.status().followers ?? [];
    for (const moved of movedBy(this.#facts, entry.index, entry.term)) {
      const index = followers.find((one) => one.id === moved.id)?.matchIndex ?? 0;
      const term = disk.issued.termAt(index);
      if (term === undefined) continue;
      const isThere = (one: Place): boolean =>
        one.id === moved.id && one.address === resolveAlias(moved.address);
      if (this.#holdersOf(index, term).some(isThere)) continue;
      return `${id} counts entry ${index} for ${describe([moved])}, which has not stored it`;
    }
    return null;
  }

  #holdersOf(index: number, term: number): Place[] {
    const holds = (image: DiskImage): boolean =>
      image.entry(index)?.term === term || image.snapshotIndex >= index;
    const holders: Place[] = this.#departures.filter(({ image }) => holds(image));
    for (const [{ disk }, place] of this.#places) if (holds(disk.durable)) holders.push(place);
    return holders;
  }

  /** Includes those that a leader has yet to write. */
  #configurationsAfter(index: number): Configuration[] {
    return this.#facts.nodes.flatMap((node) => {
      const status = node.raft?.status();
      const written = this.#facts.configurationsOf(node).filter((one) => one.index > index);
      const all = written.map(({ configuration }) => configuration);
      if (node.raft === null || (status?.configurationIndex ?? 0) <= index) return all;
      return [...all, node.raft.getConfiguration().configuration()];
    });
  }

  #isQuorum(
    term: number,
    configuration: Configuration,
    moving: readonly Place[],
    agreed: readonly Place[],
  ) {
    const hasAgreed = (id: ServerID): boolean => agreed.some((place) => place.id === id);
    if (this.#plainTerms.has(term)) return hasMajority(configuration, hasAgreed);
    const counts = (id: ServerID): boolean =>
      !moving.some((place) => place.id === id) &&
      agreed.some((place) => place.id === id && lists(configuration, place));
    if (hasMajority(configuration, counts)) return true;
    const isAll = voterIDs(configuration).every(
      (id) => hasAgreed(id) || this.#context.gone.excusedIn(term).includes(id),
    );
    return isAll && hasMajority(configuration, hasAgreed);
  }
}

/** Creates the invariant for a cluster whose servers call `serveCluster`. */
export function quorumRule(context: RuleContext): Invariant {
  return {
    name: 'quorum-rule',
    source: 'invariant 42: a moving voter counts only if every voter agrees',
    watch(facts, violated) {
      const rule = new QuorumRule(facts, context);
      const report = (problem: string | null): void => {
        if (problem !== null) violated(problem);
      };
      return {
        started: (node) => rule.started(node),
        writeIssued(node, write) {
          if (write.kind !== 'store') return;
          for (const entry of write.logs) report(rule.judgeMove(node, entry));
        },
        writeSynced(node, { kind }) {
          if (kind === 'keys') rule.recordVote(node);
        },
        elected(node, term) {
          context.gone.elected(term);
          report(rule.judgeElection(node, term));
        },
        rivaled: (node, term, leader) =>
          violated(`${leader} and ${node.id} both lead term ${term}`),
        committed(_node, _index, entry) {
          report(rule.judgeCommit(entry));
          if (entry.type === LogType.LogConfiguration) context.gone.reconfigured(entry.term);
        },
      };
    },
  };
}
