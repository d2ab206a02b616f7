import { RaftError, type RaftErrorCode } from '../../internal/raft-error.ts';
import type { ServerAddress } from '../../raft/configuration.ts';
import { removed } from '../stop-reasons.ts';
import { errorsOf, findLeader } from './find-leader.ts';
import type { IdentityAnswer, Introduction } from './founding.ts';
import { foundersText } from './gossip-founders.ts';
import { Meeting } from './meeting.ts';
import type {
  Answers,
  Phase,
  PhaseEffect,
  PhaseInput,
  PhaseSettings,
  View,
} from './phase-types.ts';

/** Time between two rounds of questions to the other replicas. */
const ROUND_MS = 250;
/** How often a member looks whether it still has a leader. */
const LOOK_MS = 1000;
const NOT_READY = 'the leader has not admitted it, as it is not ready: the logs of both say why';

/** The leader refuses the code of this replica, and would do so at every attempt. */
const TOO_OLD = new Set<RaftErrorCode>(['ERR_MACHINE_VERSION', 'ERR_UNKNOWN_MACHINE']);

/**
 * Decides what a replica does about its membership. It only computes: `Joining` performs the
 * effects. One round is under way at a time; catching up runs beside it.
 *
 * ```
 * damaged ─► clearing ─► resigning ─┐
 *                        meeting ───┴─► starting ─► joining ◄─► catchingUp ─► ready ◄─► rejoining
 * ```
 */
export class Phases {
  readonly #settings: PhaseSettings;
  readonly #address: ServerAddress;
  readonly #meeting: Meeting;
  #phase: Phase;
  #waitsFor: string | null = null;
  /** The last member that has asked this replica to join. */
  #inviter: ServerAddress | null = null;
  /** Processes that were empty when the cluster was founded. */
  #emptyProcesses: ReadonlySet<string> = new Set();
  /** True while a node starts that has data, or is writing its first. */
  #startsWithData: boolean;
  /** Catching up begins once, when the leader has first admitted this replica. */
  #wasAdmitted = false;
  #chosenID = '';

  constructor(settings: PhaseSettings) {
    const { id, peers, damage, hasData, wasDamaged } = settings;
    this.#settings = settings;
    this.#address = peers.get(id) ?? '';
    this.#meeting = new Meeting(settings);
    this.#startsWithData = hasData;
    if (damage !== null) this.#phase = 'damaged';
    else if (hasData) this.#phase = 'starting';
    else this.#phase = this.#isFounder && !wasDamaged ? 'meeting' : 'resigning';
  }

  get phase(): Phase {
    return this.#phase;
  }

  get isReady(): boolean {
    return this.#phase === 'ready' || this.#phase === 'rejoining';
  }

  /** What this replica waits for; `null` for nothing. */
  get waitsFor(): string | null {
    return this.#waitsFor;
  }

  /** The ID of the cluster for which an empty replica starts its node; '' if there is none yet. */
  get chosenID(): string {
    return this.#chosenID;
  }

  /** True if its options let it found a cluster. */
  get #isFounder(): boolean {
    return this.#settings.join === null && this.#settings.expect !== 0;
  }

  /** True if it comes back when others have removed it, because they could not reach it. */
  get #returns(): boolean {
    return this.#settings.expect !== null || !this.#settings.isVoter;
  }

  /**
   * Adds an address at which to look for a cluster. Throws if this replica waits to found one: if
   * it joined another cluster, its fellow founders would wait for it for ever.
   */
  invite(address: ServerAddress): void {
    if (this.#phase === 'meeting') {
      const advice = 'start it with join to make it a member of one';
      const text = `${this.#settings.id} waits to found a cluster: ${advice}`;
      throw new RaftError('ERR_INVALID_CONFIG', text);
    }
    this.#inviter = address;
  }

  /** What this replica says of itself to the process `asker`. */
  introduce(asker: string, view: View): Introduction {
    const { node } = view;
    const rumours = this.#isFounder ? view.rumours : null;
    const { id, process, cluster, peers, backupSource } = this.#settings;
    const isDamaged = this.#phase === 'damaged';
    const listed = [...peers].sort(([a], [b]) => (a < b ? -1 : 1)).map((peer) => peer.join('='));
    return {
      id,
      process,
      clusterName: cluster,
      backupSource,
      isDamaged,
      peers: rumours ? foundersText(id, rumours.founders) : listed.join(' '),
      // A term alone is no data: a server of another cluster may have sent it to an empty node.
      hasData: node?.hasLog ?? (isDamaged || this.#startsWithData),
      clusterID: node?.clusterID ?? '',
      voters: node?.voters ?? 0,
      leaderAddress: node?.leader ?? '',
      knowsYou: this.#emptyProcesses.has(asker),
    };
  }

  /** Takes one input, and returns what has to be done. */
  step(input: PhaseInput, view: View): PhaseEffect[] {
    if (this.#phase === 'ending') return [];
    switch (input.kind) {
      case 'round':
        return this.#beginRound(view);
      case 'answered':
        return this.#answered(this.#ofOwnCluster(input.answers, view), view);
      case 'decided':
        return input.error === null ? this.#granted() : this.#refused(input.error);
      case 'cleared':
        return this.#enter('resigning', () => this.#beginRound(view));
      case 'started':
        return this.#enter('joining', () => this.#beginRound(view));
      case 'caughtUp':
        return this.#caughtUp(input.lacks);
      case 'configured':
        if (input.isMember || !this.isReady || this.#returns) return [];
        return this.#stop(removed(this.#settings.id));
      case 'end':
        return this.#enter('ending', () => []);
    }
  }

  #enter(phase: Phase, next: () => PhaseEffect[]): PhaseEffect[] {
    this.#phase = phase;
    this.#waitsFor = null;
    return next();
  }

  #beginRound(view: View): PhaseEffect[] {
    if (this.#phase === 'starting') return [{ kind: 'start', founders: null }];
    const leader = view.node?.leader ?? '';
    if (this.#phase === 'ready' && !this.#returns) return [];
    if (this.#phase === 'ready' || this.#phase === 'catchingUp') {
      if (leader !== '') return [{ kind: 'pause', ms: LOOK_MS }];
      // The leader sends nothing to a server that it has removed for being unreachable, so this
      // replica only sees that it has no leader.
      this.#phase = this.#phase === 'ready' ? 'rejoining' : 'joining';
    }
    if (leader !== '') return [{ kind: 'askLeader', leader, isRunning: true }];
    const addresses = this.#contacts(view);
    const isAlone = addresses.length === 0 && view.rumours === null && view.node === null;
    if (!isAlone || this.#phase === 'meeting') return [{ kind: 'identify', addresses }];
    return this.#wait(`it knows no other replica: call join('${this.#address}') on a member`);
  }

  /** All addresses, except its own, at which this replica may find a member. */
  #contacts({ node, rumours }: View): ServerAddress[] {
    const { join, peers, damage } = this.#settings;
    const addresses = new Set([
      ...(join ?? []),
      ...peers.values(),
      ...(this.#inviter === null ? [] : [this.#inviter]),
      ...(node?.members ?? damage?.members ?? []),
      ...(rumours?.others.values() ?? []),
    ]);
    addresses.delete(this.#address);
    return [...addresses];
  }

  /** Until it has a cluster ID, only the name keeps a replica out of another service. */
  #ofOwnCluster(answers: Answers, { node }: View): Answers {
    if (node !== null && node.clusterID !== '') return answers;
    const own = this.#settings.cluster;
    const check = (address: ServerAddress, answer: IdentityAnswer): IdentityAnswer => {
      if (answer instanceof Error || answer.clusterName === own) return answer;
      const text = `expected a replica of the cluster "${own}" at ${address}`;
      return new RaftError('ERR_OTHER_CLUSTER', `${text}, got one of "${answer.clusterName}"`);
    };
    return new Map([...answers].map(([address, answer]) => [address, check(address, answer)]));
  }

  #answered(answers: Answers, view: View): PhaseEffect[] {
    if (this.#phase === 'meeting') {
      const step = this.#meeting.step(this.introduce('', view), answers, view.rumours);
      if (step.kind === 'wait') return this.#wait(step.reason);
      this.#emptyProcesses = emptyProcesses(answers);
      this.#chosenID = step.kind === 'start' ? clusterIDIn(answers) : '';
      if (step.kind === 'start') return this.#start(null);
      if (step.kind !== 'replace') return this.#found(step.kind === 'restore');
      // The phase stays: if the leader fails, the next round asks all peers again. They may have
      // lost their data meanwhile, and then no leader will come, and a cluster must be founded.
    }
    // Only its own cluster may tell a damaged replica that its data is no longer needed.
    const damage = this.#phase === 'damaged' ? this.#settings.damage : null;
    const found = findLeader(
      [...answers.values()],
      view.node?.clusterID ?? damage?.clusterID ?? '',
    );
    if ('reason' in found) return this.#wait(found.reason + errorsOf([view.rumours?.lastError]));
    this.#chosenID = found.clusterID;
    return [{ kind: 'askLeader', leader: found.leader, isRunning: view.node !== null }];
  }

  #found(isAlone: boolean): PhaseEffect[] {
    const founders = isAlone
      ? new Map([[this.#settings.id, this.#address]])
      : this.#meeting.founders;
    const message = 'all replicas are there and empty: founding';
    const fields = { replicas: [...founders.keys()] };
    // A peer that starts again while this one writes must not take it for empty.
    this.#startsWithData = true;
    return [{ kind: 'log', level: 'info', fields, message }, ...this.#start(founders)];
  }

  #start(founders: Meeting['founders'] | null): PhaseEffect[] {
    return this.#enter('starting', () => [{ kind: 'start', founders }]);
  }

  /** The leader has committed what this replica asked for. */
  #granted(): PhaseEffect[] {
    if (this.#phase === 'damaged') return this.#enter('clearing', () => [{ kind: 'clear' }]);
    if (this.#phase === 'meeting' || this.#phase === 'resigning') {
      const message = 'no data here, but there is a cluster: joining it as a new member';
      return [{ kind: 'log', level: 'warn', fields: {}, message }, ...this.#start(null)];
    }
    const effects: PhaseEffect[] = this.#wasAdmitted ? [] : [{ kind: 'catchUp', afterMs: 0 }];
    this.#wasAdmitted = true;
    effects.push({ kind: 'pause', ms: LOOK_MS });
    return this.#enter(this.isReady ? 'ready' : 'catchingUp', () => effects);
  }

  #refused(error: Error): PhaseEffect[] {
    const code = error instanceof RaftError ? error.code : null;
    const isRunning = this.#phase === 'joining' || this.#phase === 'rejoining';
    // While this replica was away, another process joined with the same id. If this one went on
    // with its old data, two processes would vote under one id.
    if (isRunning && code === 'ERR_ID_IN_USE') return this.#stop(error);
    if (code !== null && TOO_OLD.has(code)) return this.#stop(error);
    // This error quotes those of this replica's state machine, and readers see what it waits for.
    if (code === 'ERR_SERVER_NOT_READY') return this.#wait(NOT_READY, { error });
    return this.#wait(`the leader has not admitted it: ${error.message}`);
  }

  #caughtUp(lacks: string | null): PhaseEffect[] {
    if (lacks !== null) return [...this.#say(lacks), { kind: 'catchUp', afterMs: ROUND_MS }];
    const phase = this.#phase === 'joining' ? 'rejoining' : 'ready';
    return this.#enter(phase, () => [{ kind: 'ready' }]);
  }

  #stop(error: Error): PhaseEffect[] {
    return this.#enter('ending', () => [{ kind: 'stop', error }]);
  }

  /** Ends a round that has to be repeated. */
  #wait(reason: string, fields = {}): PhaseEffect[] {
    const damage = this.#phase === 'damaged' ? this.#settings.damage : null;
    const why = damage && `its data is damaged (${damage.error.message}), so it must be removed: `;
    return [...this.#say((why ?? '') + reason, fields), { kind: 'pause', ms: ROUND_MS }];
  }

  /** Notes what this replica waits for, and logs it if it is new. */
  #say(reason: string, fields = {}): PhaseEffect[] {
    if (reason === '' || reason === this.#waitsFor) return [];
    this.#waitsFor = reason;
    const message = 'waiting for other replicas';
    return [{ kind: 'log', level: 'info', fields: { reason, ...fields }, message }];
  }
}

function clusterIDIn(answers: Answers): string {
  const ids = [...answers.values()].map((one) => (one instanceof Error ? '' : one.clusterID));
  return ids.find((id) => id !== '') ?? '';
}

/** The processes that have answered, if none of them has data. */
function emptyProcesses(answers: Answers): ReadonlySet<string> {
  const processes = new Set<string>();
  for (const answer of answers.values()) {
    if (answer instanceof Error) continue;
    if (answer.hasData) return new Set();
    processes.add(answer.process);
  }
  return processes;
}
