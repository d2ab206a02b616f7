import type { Watcher } from '../../../testing/sim/checker/invariant-checker.ts';
import type { EntryFact } from '../../../testing/sim/checker/log-facts.ts';
import type { NodeView } from '../../../testing/sim/checker/node-view.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import { entryOf, rpcOf, sayingOf } from './message.ts';
import type { Entry, Life, Message, Name } from './picture.ts';
import type { Recording } from './recording.ts';
import { isSame, serverOf } from './server.ts';
import { decided, electionBegins, type News, newsOf, snapshotSent, voted } from './story.ts';

/** How far a message flies that meets a cut link, in milliseconds. */
const LOST_AFTER_MS = 12;
const LOST_JOURNEY_MS = 25;

type Said = Pick<Message, 'from' | 'to' | 'kind' | 'term' | 'text' | 'rpc'>;

/** Writes down what nodes do, as pictures and in plain words. */
export class Recorder {
  readonly #recording: Recording;
  readonly #nowMs: () => number;
  readonly #isDecided: (entry: Entry) => boolean;
  /** What has just been said, and has not left yet. */
  #said: Said | null = null;
  #count = 0;
  /** The newest term in which anybody asked for votes, and the newest that anybody won. */
  #newestElection = 0;
  #newestWin = 0;
  /** Who sends a snapshot to whom. */
  readonly #transfers = new Map<Name, Name>();
  /** The first message of the newest term that was sent to each server. */
  readonly #newest = new Map<Name, Message>();
  /** Letters that somebody waits for. */
  readonly awaited = new Set<string>();
  /** What watches the nodes. */
  readonly watcher: Watcher;

  /** @param isDecided says whether a majority has an entry */
  constructor(recording: Recording, nowMs: () => number, isDecided: (entry: Entry) => boolean) {
    this.#isDecided = isDecided;
    this.#recording = recording;
    this.#nowMs = nowMs;
    this.watcher = {
      requestSent: (node, request, to) => {
        const said = { ...sayingOf(request), rpc: rpcOf(request) };
        this.#said = to === undefined ? null : { from: node.id, to: to.id, ...said };
        if (to === undefined) return;
        if (said.kind === 'ask-vote') this.#electionBegins(node.id, said.term);
        // One that got no answer is sent again and again.
        if (said.kind !== 'snapshot' || this.#transfers.get(to.id) === node.id) return;
        this.#transfers.set(to.id, node.id);
        this.tell(snapshotSent(node.id, to.id));
      },
      replySent: (node, request, reply, to) => {
        if (to === undefined) return;
        const said = { ...sayingOf(reply), rpc: rpcOf(reply) };
        this.#said = { from: node.id, to: to.id, ...said };
        if (request.kind === 'RequestVoteRequest' && 'granted' in reply) {
          this.#voted(node.id, to.id, request.term, reply.granted);
        }
        if (request.kind === 'InstallSnapshotRequest') this.#transfers.delete(node.id);
      },
      elected: (_node, term) => {
        this.#newestWin = Math.max(this.#newestWin, term);
      },
      committed: (node, _index, fact) => this.#committed(node, fact),
    };
  }

  /** Something happened. */
  tell(news: News): void {
    this.#recording.tell({ atMs: this.#nowMs(), ...news });
  }

  /** What was said last leaves, and arrives after `journeyMs`; `null` for never. */
  leaves(from: Name, to: Name, journeyMs: number | null): void {
    const said = this.#said ?? this.#part(from, to);
    this.#said = null;
    if (said === null || said.from !== from || said.to !== to) return;
    this.#count += 1;
    const sentMs = this.#nowMs();
    const message = {
      ...said,
      number: this.#count,
      sentMs,
      arrivesMs: sentMs + (journeyMs ?? LOST_JOURNEY_MS),
      lostMs: journeyMs === null ? sentMs + LOST_AFTER_MS : Number.POSITIVE_INFINITY,
    };
    this.#recording.sent(message);
    const isNewer = said.term > (this.#newest.get(to)?.term ?? 0);
    if (isNewer && journeyMs !== null) this.#newest.set(to, message);
  }

  /** A node may have changed. */
  look(node: SimNode, life: Life): void {
    const before = this.#recording.latest(node.id);
    const after = serverOf(node, life, before);
    if (before !== undefined && isSame(before, after)) return;
    this.#recording.changed(this.#nowMs(), after);
    if (before === undefined) return;
    const snapshotFrom = this.#transfers.get(node.id) ?? null;
    const nowMs = this.#nowMs();
    const hearsNewTerm = this.#hasHeardOf(before.term + 1, node.id);
    const known = { nowMs, snapshotFrom, hearsNewTerm, isDecided: this.#isDecided };
    for (const news of newsOf(before, after, known)) this.tell(news);
  }

  #hasHeardOf(term: number, id: Name): boolean {
    const message = this.#newest.get(id);
    return message !== undefined && message.term >= term && message.arrivesMs <= this.#nowMs();
  }

  /** The bytes behind a snapshot travel without a request of their own. */
  #part(from: Name, to: Name): Said | null {
    if (this.#transfers.get(to) !== from) return null;
    return { from, to, kind: 'snapshot', term: 0, text: '', rpc: null };
  }

  #electionBegins(id: Name, term: number): void {
    const server = this.#recording.latest(id);
    if (term <= this.#newestElection || server === undefined) return;
    // An election without a winner is followed by one in the next term.
    const isAgain = this.#newestElection === term - 1 && this.#newestWin < term - 1;
    this.#newestElection = term;
    this.tell(electionBegins(server, term, isAgain));
  }

  #voted(id: Name, candidate: Name, term: number, isYes: boolean): void {
    const voter = this.#recording.latest(id);
    if (voter !== undefined) this.tell(voted(voter, candidate, term, isYes));
  }

  #committed(node: NodeView, fact: EntryFact): void {
    const log = node.disk.issued.entry(fact.index);
    if (log === undefined) return;
    const entry = entryOf(log);
    const voters =
      node.raft
        ?.getConfiguration()
        .configuration()
        .servers.map(({ id }) => id) ?? [];
    const news = decided(entry, voters, !this.awaited.has(entry.text));
    if (news !== null) this.tell(news);
  }
}
