import type { ServerAddress, ServerID } from '../../raft/configuration.ts';
import { errorsOf } from './find-leader.ts';
import { Founding, type FoundingStep, type IdentityAnswer, type Introduction } from './founding.ts';
import { type Rumours, whyClusterMayExist, whyFoundersAreUnknown } from './gossip-founders.ts';
import type { Answers, PhaseSettings } from './phase-types.ts';

/** Gives {@link Founding} the founders, from `peers` or from gossip, and their answers. */
export class Meeting {
  readonly #settings: PhaseSettings;
  #founders: ReadonlyMap<ServerID, ServerAddress> = new Map();
  #founding: Founding | null = null;

  constructor(settings: PhaseSettings) {
    this.#settings = settings;
  }

  /** The founders of the last step, with this replica. */
  get founders(): ReadonlyMap<ServerID, ServerAddress> {
    return this.#founders;
  }

  /** Decides what an empty replica does after a round of questions. */
  step(self: Introduction, answers: Answers, rumours: Rumours | null): FoundingStep {
    const { peers, expect } = this.#settings;
    if (rumours === null) return this.#stepAmong(peers, self, answers);
    const hasData = (answer?: IdentityAnswer) => !(answer instanceof Error) && answer?.hasData;
    const others = [...rumours.others].filter(([id]) => rumours.founders.has(id));
    const founders = new Map([...peers, ...others].sort());
    const unknown = whyFoundersAreUnknown(expect ?? 0, rumours);
    if ([...answers.values()].some(hasData)) {
      const isFounded = others.some(([, address]) => hasData(answers.get(address)));
      // Gossip remembers a founder that is gone for good, and another replica may have its address.
      const hasGone = others.some(([id, address]) => isAnother(answers.get(address), id));
      if (unknown !== null || !isFounded || hasGone) return { kind: 'replace' };
      return this.#stepAmong(founders, self, answers);
    }
    const problem = whyClusterMayExist(rumours) ?? unknown;
    if (problem !== null) {
      this.#founding = null;
      return { kind: 'wait', reason: problem + errorsOf([...answers.values(), rumours.lastError]) };
    }
    const step = this.#stepAmong(founders, self, answers);
    // If the first founder is replaced before it founds, this replica may become the first. So it
    // starts its node only after a founder has data.
    return step.kind === 'start' ? { kind: 'wait', reason: '' } : step;
  }

  #stepAmong(
    founders: ReadonlyMap<ServerID, ServerAddress>,
    self: Introduction,
    answers: Answers,
  ): FoundingStep {
    const isSame = JSON.stringify([...founders]) === JSON.stringify([...this.#founders]);
    this.#founders = founders;
    if (this.#founding === null || !isSame) this.#founding = new Founding(self, this.#founders);
    const byID = new Map<ServerID, IdentityAnswer>();
    for (const [id, address] of founders) {
      const answer = answers.get(address);
      if (id !== self.id && answer !== undefined) byID.set(id, answer);
    }
    return this.#founding.step(byID);
  }
}

function isAnother(answer: IdentityAnswer | undefined, id: ServerID): boolean {
  return answer !== undefined && !(answer instanceof Error) && answer.id !== id;
}
