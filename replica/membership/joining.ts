import { onAbort } from '../../internal/abort.ts';
import type { Logger } from '../../internal/log/logger.ts';
import type { Clock, TimerHandle } from '../../internal/time/clock.ts';
import { type ServerAddress, type ServerID, votersOf } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import type { Raft } from '../../raft/raft.ts';
import type { VersionList } from '../commands/version-list.ts';
import type { IdentityAnswer, Introduction } from './founding.ts';
import { type Discovery, rumoursOf } from './gossip-founders.ts';
import type { Applicant } from './leader-duties.ts';
import type { NodeView, PhaseEffect, PhaseInput, PhaseSettings, View } from './phase-types.ts';
import { Phases } from './phases.ts';

/** Who asks for an {@link Introduction}. */
export interface Asker {
  /** The random name of its process. */
  readonly process: string;
}

/** The settings that most replicas do not have. */
const DEFAULTS = { cluster: '', backupSource: '', damage: null, wasDamaged: false } as const;
type Optional = keyof typeof DEFAULTS;

/** What a {@link Joining} needs. */
export interface JoiningOptions
  extends Omit<PhaseSettings, Optional | 'expect'>,
    Partial<Pick<PhaseSettings, Optional>> {
  /** How this replica finds the others, if `peers` has only this one; or `null`. */
  readonly discovery: Discovery | null;
  /** The state machines of this replica, with the versions of its code. */
  readonly code: VersionList;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborted when this replica closes. */
  readonly closing: AbortSignal;
  /** The node, `null` until it has started. */
  readonly raft: () => Raft | null;
  /** Moves damaged data aside, and opens empty stores. */
  readonly clear?: () => Promise<void>;
  /**
   * Starts the node, and founds a cluster of these replicas before, unless `null`. A replica with
   * a backup founds only with that, and is the only founder then.
   */
  readonly start: (founders: ReadonlyMap<ServerID, ServerAddress> | null) => Promise<void>;
  /** Asks the replica at an address who it is. */
  readonly identify: (address: ServerAddress) => Promise<Introduction>;
  /** Asks the leader at an address to make this replica a member. */
  readonly apply: (leader: ServerAddress, applicant: Applicant) => Promise<void>;
  /** Resolves when this replica, as a member, has applied all that was committed. */
  readonly catchUp: () => Promise<void>;
  /** What else must happen before a replica that has caught up is ready; `null` for nothing. */
  readonly lacks?: () => string | null | Promise<string | null>;
  readonly ready: () => void;
  readonly stop: (error: Error) => void;
}

/** Performs the effects of {@link Phases}, and tells it their results. */
export class Joining {
  readonly #options: JoiningOptions;
  readonly #phases: Phases;
  readonly #timers = new Set<TimerHandle>();
  #diskWork: Promise<void> = Promise.resolve();

  constructor(options: JoiningOptions) {
    this.#options = options;
    this.#phases = new Phases({
      ...DEFAULTS,
      ...options,
      expect: options.discovery?.expect ?? null,
    });
    onAbort(options.closing, () => {
      this.tell({ kind: 'end' });
      for (const timer of this.#timers) timer.cancel();
    });
  }

  get isReady(): boolean {
    return this.#phases.isReady;
  }

  /** See {@link Phases.waitsFor}. */
  get waitsFor(): string | null {
    return this.#phases.waitsFor;
  }

  /** See {@link Phases.chosenID}. */
  get chosenID(): string {
    return this.#phases.chosenID;
  }

  /** Resolves when neither the node is starting nor data is being moved. Never rejects. */
  get diskWork(): Promise<void> {
    return this.#diskWork;
  }

  /** See {@link Phases.invite}. */
  invite(address: ServerAddress): void {
    this.#phases.invite(address);
  }

  /** What this replica says of itself. */
  introduce(asker: Asker): Introduction {
    return this.#phases.introduce(asker.process, this.#view());
  }

  /** Makes one step, and begins its effects. */
  tell(input: PhaseInput): void {
    for (const effect of this.#phases.step(input, this.#view())) {
      const work = this.#perform(effect).then(
        (result) => void (result && this.tell(result)),
        (error: unknown) => this.#options.stop(asError(error)),
      );
      if (effect.kind === 'start' || effect.kind === 'clear') this.#diskWork = work;
    }
  }

  #view(): View {
    const { raft, discovery } = this.#options;
    const node = raft();
    let rumours: View['rumours'] = null;
    return {
      node: node && viewOf(node),
      // Gossip may have thousands of members, and a replica with a leader needs none of them.
      get rumours() {
        rumours ??= discovery && rumoursOf(discovery);
        return rumours;
      },
    };
  }

  async #perform(effect: PhaseEffect): Promise<PhaseInput | undefined> {
    const options = this.#options;
    switch (effect.kind) {
      case 'pause':
        await this.#pause(effect.ms);
        return { kind: 'round' };
      case 'identify': {
        const answers = await Promise.all(effect.addresses.map((at) => this.#identify(at)));
        return { kind: 'answered', answers: new Map(answers) };
      }
      case 'askLeader': {
        const { id, peers, process, isVoter, code } = options;
        const [address, { isRunning }] = [peers.get(id) ?? '', effect];
        const asking = options.apply(effect.leader, {
          id,
          address,
          isRunning,
          isVoter,
          process,
          code,
        });
        return { kind: 'decided', error: await asking.then(() => null, asError) };
      }
      case 'clear':
        await options.clear?.();
        return { kind: 'cleared' };
      case 'start':
        await options.start(effect.founders);
        return { kind: 'started' };
      case 'catchUp':
        if (effect.afterMs > 0) await this.#pause(effect.afterMs);
        await options.catchUp();
        return { kind: 'caughtUp', lacks: (await options.lacks?.()) ?? null };
      case 'ready':
        return void options.ready();
      case 'stop':
        return void options.stop(effect.error);
      case 'log':
        return void options.logger[effect.level](effect.fields, effect.message);
    }
  }

  async #identify(address: ServerAddress): Promise<[ServerAddress, IdentityAnswer]> {
    return [address, await this.#options.identify(address).catch(asError)];
  }

  /** Does not resolve if this replica closes before. */
  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(ms, () => {
        this.#timers.delete(timer);
        resolve();
      });
      this.#timers.add(timer);
    });
  }
}

function viewOf(raft: Raft): NodeView {
  const configuration = raft.getConfiguration().configuration();
  return {
    leader: raft.leader(),
    clusterID: raft.clusterID(),
    members: configuration.servers.map(({ address }) => address),
    voters: votersOf(configuration).length,
    hasLog: raft.lastIndex() > 0,
  };
}
