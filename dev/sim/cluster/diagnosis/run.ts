import type { Diagnosis, ServerRow } from '../../../../addons/admin/diagnosis/diagnosis-types.ts';
import { randomInteger } from '../../../../internal/random.ts';
import { asError } from '../../../../raft/errors.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { randomStreams } from '../../../../testing/sim/world/world.ts';
import { describeDiagnosis } from '../../replica/diagnosis/commands.ts';
import type { Discrepancy } from '../../replica/diagnosis/verify.ts';
import { buildRunResult, type RunOptions, type RunResult } from '../../replica/run-result.ts';
import type { Host } from '../machines.ts';
import { diagnose } from '../status.ts';
import { Deployment } from './deployment.ts';
import { ABSENCE, FAULTS } from './faults.ts';
import { Ledger, PROMPT_MS } from './ledger.ts';
import { Operator } from './operator.ts';
import { drawDiagnosisPlan, traitsOf } from './plan.ts';
import { addNode, restartAndReconnect } from './runbooks.ts';
import {
  checkFailureTolerance,
  checkWhileUnwritable,
  checkWhileWritable,
  checkWrites,
  isOutOfTouch,
} from './verify.ts';

/** How long a cluster gets to form. One that does not is an incident too. */
const FORM_MS = 10_000;
/** How long the last fault has lasted when the operator first runs `status`. */
const FAULT_AGE_MS = [5000, 20_000] as const;
/** The operator reruns `status` at this interval, for at most `MAX_ROUNDS` rounds. */
const ROUND_MS = 6000;
const MAX_ROUNDS = 30;
/** How often a failure tolerance is tested before the cluster is healthy. */
const TRIAL_CHANCE = 0.3;

const hasStatus = ({ isRaftOnly }: ServerRow): boolean => isRaftOnly === false;

/** What `status` says when it is run against one server. */
interface Report {
  readonly host: Host;
  readonly diagnosis: Diagnosis;
}

/** Injects lasting faults into a site of Raft nodes, verifies each diagnosis, and follows its advice. */
class NodeDiagnosisRun {
  readonly #deployment: Deployment;
  readonly #ledger: Ledger;
  readonly #faultNumbers: readonly number[];
  readonly #injected = new Map<string, number>();

  constructor({ seed, faultNumbers, traceLines = 0 }: RunOptions) {
    const random = randomStreams(seed)('Raft nodes');
    const plan = drawDiagnosisPlan(random);
    this.#deployment = new Deployment(plan, random, seed, traceLines);
    this.#ledger = new Ledger(this.#deployment);
    this.#faultNumbers = faultNumbers ?? Array.from({ length: plan.faults }, (_, at) => at + 1);
  }

  async run(): Promise<RunResult> {
    const { world, counts } = this.#deployment;
    try {
      await this.#form();
      await this.#injectFaults();
      await this.#heal();
    } catch (error) {
      world.checker.violated('operator-can-continue', asError(error).message);
    }
    const faults = { faultNumbers: this.#faultNumbers, injected: this.#injected };
    return buildRunResult(world, faults, counts);
  }

  async #form(): Promise<void> {
    const deployment = this.#deployment;
    const { plan, hosts, random } = deployment;
    for (const trait of traitsOf(plan)) deployment.count(trait);
    const programs = hosts.map((host) => `${host.id}: ${deployment.settingsOf(host).serves}`);
    deployment.note(`fault 0: ${programs.join(', ')}; ${JSON.stringify(plan)}`);
    const late = plan.hasLateVoter ? oneOf(random, hosts.slice(1, plan.nodes)) : undefined;
    const { go } = deployment.site.machines;
    // A migration usually begins under a Go leader.
    if (go !== null && go !== late) {
      go.start();
      await deployment.wait(randomInteger(random, 0, 1000));
    }
    for (const host of hosts) if (host !== late) host.start();
    if (plan.origin === 'init') {
      await deployment.until(() => hosts.every(({ running }) => running !== null), FORM_MS);
      const first = hosts[0]?.running;
      first?.process.deliver(0, () => void first.cluster.init(hosts.map(({ address }) => address)));
      await deployment.until(() => hosts.every(({ running }) => running?.hasJoined), FORM_MS);
    }
    if (!plan.isIdle) this.#ledger.startClient();
    await this.#ledger.canWrite(FORM_MS);
    for (const host of hosts.slice(plan.nodes)) await addNode(deployment, host);
    await deployment.wait(randomInteger(random, 0, 4000));
  }

  async #injectFaults(): Promise<void> {
    const deployment = this.#deployment;
    const { plan, world } = deployment;
    const voters = deployment.hosts.slice(0, plan.hasOneFounder ? 1 : plan.nodes);
    const spared = oneOf(
      deployment.random,
      voters.filter((host) => deployment.hasAdmin(host)),
    );
    for (const number of this.#faultNumbers) {
      const random = world.randomFor(`fault ${number}`);
      for (let hasStruck = false; !hasStruck && spared !== undefined;) {
        const isReturn = plan.hasLateVoter && number === 1 && random.next() < 0.6;
        const [name, inject] = isReturn ? ABSENCE : oneOf(random, FAULTS);
        const any = oneOf(random, deployment.hosts) ?? spared;
        const host = random.next() < 0.25 ? (deployment.leader ?? any) : any;
        hasStruck = await inject({ deployment, ledger: this.#ledger, random, host, spared });
        if (!hasStruck) continue;
        deployment.note(`fault ${number}: ${name} at ${host.id}`);
        this.#injected.set(name, (this.#injected.get(name) ?? 0) + 1);
        deployment.count(name);
      }
      await deployment.wait(oneOf(random, [0, 300, 3000, 6000]));
      await this.#ledger.canWrite(PROMPT_MS);
    }
    await deployment.wait(randomInteger(deployment.random, ...FAULT_AGE_MS));
  }

  /** Follows the advice until every server says HEALTHY. Each must then have every write. */
  async #heal(): Promise<void> {
    const deployment = this.#deployment;
    const operator = new Operator(deployment, this.#ledger);
    for (let round = 1; ; round += 1) {
      const reports = await this.#runStatus();
      this.#ledger.noteHeldWrites();
      const own = reports.filter(({ host }) => deployment.hasAdmin(host));
      const sick = own.find(({ diagnosis }) => diagnosis.health !== 'HEALTHY');
      const [boldest] = own.toSorted(
        (one, other) =>
          (other.diagnosis.failureTolerance ?? 0) - (one.diagnosis.failureTolerance ?? 0),
      );
      if (boldest !== undefined && sick === undefined) {
        this.#failOn(boldest, await checkWrites(deployment, this.#ledger));
        return this.#testTolerance(boldest);
      }
      if (round === MAX_ROUNDS) {
        this.#failOn(sick ?? reports[0], ['advice-restores-health', 'the advice was followed']);
      }
      // A server that does not serve the admin API yet cannot test its links.
      const isTested = own.every(({ diagnosis }) => diagnosis.servers.some(hasStatus));
      if (boldest === undefined) restartAndReconnect(deployment);
      else if (boldest.diagnosis.failureTolerance && deployment.chance(TRIAL_CHANCE) && isTested) {
        await this.#testTolerance(boldest);
      } else await operator.follow(reports.map(({ diagnosis }) => diagnosis));
      await deployment.wait(ROUND_MS);
    }
  }

  async #testTolerance(report: Report): Promise<void> {
    this.#failOn(
      report,
      await checkFailureTolerance(this.#deployment, this.#ledger, report.diagnosis),
    );
  }

  /** Runs `status` against every running server at once, and checks what each says about writes. */
  async #runStatus(): Promise<Report[]> {
    const deployment = this.#deployment;
    const ledger = this.#ledger;
    const wasWritable = await ledger.canWrite(PROMPT_MS);
    const reports = await this.#finish(
      Promise.all(deployment.running.map((one) => this.#ask(one))),
    );
    const isWritable = await ledger.canWrite(PROMPT_MS);
    for (const report of reports) {
      const { host, diagnosis } = report;
      if (!isWritable) {
        const askAgain = async () => (await this.#finish(this.#ask(host))).diagnosis;
        this.#failOn(report, await checkWhileUnwritable(ledger, diagnosis, askAgain));
      }
      const discrepancy = wasWritable && isWritable ? checkWhileWritable(diagnosis) : null;
      if (discrepancy === null) continue;
      if (isOutOfTouch(deployment, host, diagnosis)) deployment.count('DOWN out of touch');
      else this.#failOn(report, discrepancy);
    }
    return reports;
  }

  async #ask(host: Host): Promise<Report> {
    const deployment = this.#deployment;
    const diagnosis = await diagnose(deployment.world, host.address, deployment.terminalFor(host));
    deployment.count(diagnosis.health);
    deployment.note(`status against ${host.id}: ${describeDiagnosis(diagnosis)}`);
    return { host, diagnosis };
  }

  async #finish<T>(pending: Promise<T>): Promise<T> {
    const result = await this.#deployment.settle(pending);
    if (result instanceof Error) throw result;
    return result;
  }

  #failOn(report: Report | undefined, discrepancy: Discrepancy | null): void {
    if (discrepancy === null) return;
    const [rule, message] = discrepancy;
    const said =
      report && `status against ${report.host.id} said ${describeDiagnosis(report.diagnosis)}`;
    const lines = [
      `${message}, but ${said ?? 'no server runs'}`,
      ...this.#deployment.site.describe(),
    ];
    this.#deployment.world.checker.violated(rule, lines.join('\n  '));
    throw new Error('an invariant was violated');
  }
}

/** Checks `quorate status` and its advice on faulty Raft nodes. Deterministic for given options. */
export function runNodeDiagnosis(options: RunOptions): Promise<RunResult> {
  return new NodeDiagnosisRun(options).run();
}
