import { adviceText } from '../../../../addons/admin/diagnosis/advice.ts';
import type {
  Advice,
  Diagnosis,
  Finding,
} from '../../../../addons/admin/diagnosis/diagnosis-types.ts';
import type { Deployment } from './deployment.ts';
import type { Ledger } from './ledger.ts';
import { carryOut } from './remedies.ts';

/** After this many reports, a finding "persists", and advice that was followed has not helped. */
const PATIENCE = 3;
const LATER = /^(otherwise|if this persists)/;

const keyOf = ({ code, id }: Finding): string => `${code} ${id}`;

/** Follows one piece of advice in each round, from any finding of any server's `status`. */
export class Operator {
  readonly #deployment: Deployment;
  readonly #ledger: Ledger;
  /** In how many rounds in a row each finding was reported. */
  #reports = new Map<string, number>();
  /** How often each piece of advice was followed. */
  readonly #attempts = new Map<string, number>();
  /** In this many more rounds, the operator skips to any line, even a last resort. */
  #hastyRounds: number;

  constructor(deployment: Deployment, ledger: Ledger) {
    this.#deployment = deployment;
    this.#ledger = ledger;
    this.#hastyRounds = deployment.plan.isHasty ? PATIENCE : 0;
  }

  /** Follows the first advice that changes something, if there is any. */
  async follow(diagnoses: readonly Diagnosis[]): Promise<void> {
    const deployment = this.#deployment;
    const keys = diagnoses.flatMap(({ findings }) => findings.map(keyOf));
    this.#reports = new Map(keys.map((key) => [key, (this.#reports.get(key) ?? 0) + 1]));
    const isHasty = this.#hastyRounds > 0;
    this.#hastyRounds -= 1;
    for (const diagnosis of deployment.shuffled(diagnoses)) {
      for (const finding of deployment.shuffled(diagnosis.findings)) {
        for (const advice of isHasty ? deployment.shuffled(finding.advice) : this.#due(finding)) {
          if (!(await carryOut({ deployment, ledger: this.#ledger, diagnosis }, advice))) continue;
          const text = adviceText(advice);
          this.#attempts.set(text, (this.#attempts.get(text) ?? 0) + 1);
          deployment.note(`the operator has followed: ${text}`);
          deployment.count(`${finding.code} followed`);
          return;
        }
      }
    }
  }

  /** Returns the advice whose time has come. What has not helped comes last. */
  #due(finding: Finding): Advice[] {
    const persists = (this.#reports.get(keyOf(finding)) ?? 0) >= PATIENCE;
    const isSpent = (advice: Advice) => (this.#attempts.get(adviceText(advice)) ?? 0) >= PATIENCE;
    return finding.advice
      .filter((advice) => persists || !LATER.test(adviceText(advice)))
      .sort((one, other) => +isSpent(one) - +isSpent(other));
  }
}
