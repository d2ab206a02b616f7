import { replicatedMap } from '../../../../addons/replica/map/replicated-map.ts';
import type { SimProcess } from '../../../../testing/sim/world/scheduler.ts';
import type { SimulatedDatabase } from '../../durable/simulated-database.ts';
import type {
  ApplicationOptions,
  ProcessEvent,
  ReplicaWorkload,
  ReplicaWorld,
  StartedReplica,
} from '../workload.ts';
import { type Application, Client, errorWith } from './client.ts';
import { durableJournal } from './durable-journal.ts';
import { makeInvalidCall } from './invalid-calls.ts';
import { Journal, type JournalFaults } from './journal.ts';
import { Listeners } from './listeners.ts';
import { once, request, requestContendedLocks, requestForBurst, singleton } from './locks.ts';
import { checkGuarantees } from './model/guarantees.ts';
import { type Incarnation, isServing, type Key, NEVER, newIncarnation } from './model/history.ts';
import { hasStarted } from './model/lock-attempts.ts';
import { IDLE_MS, mayHaveLongLease } from './model/lock-rules.ts';
import { query, read, syncAndRead } from './reads.ts';
import { MAP } from './reference-replica.ts';
import { RunState } from './run-state.ts';
import { type Bookmark, watch } from './watches.ts';
import { writeEither, writeJournal, writeMap, writeWithToken } from './writes.ts';

/** The mean interval between client actions, across all processes. */
const ACT_EVERY_MS = 65;
/** Polling interval for the log and for `ready`. */
const POLL_INTERVAL_MS = 20;
/** A replica that takes longer for a write and a read is still catching up. */
const CAUGHT_UP_MS = 100;
/** A renewal that was sent during the faults is followed by another one within this time. */
const RENEWED_MS = 200;
/** How long clients continue after the faults stop. */
const STABLE_PHASE_MS = 1500;
/** How long to wait after the faults before letting the model report what is still pending. */
const SETTLE_TIMEOUT_MS = 45_000;
/** If ticks continue, the run finishes this long after one, when all listeners have been called. */
const BETWEEN_TICKS_MS = 100;
/**
 * Time per command in a busy journal. All in-flight commands must finish within a third of a TTL.
 */
const BUSY_MS = 30;

/** One process of the run. */
interface Member extends Application {
  readonly listeners: Listeners;
  client: Client | null;
  /** When it last began a write and a read that both succeeded in {@link CAUGHT_UP_MS}. */
  servedAt: number;
}

type Action = (client: Client, member: Member) => unknown;

/**
 * Runs clients on all replicas and checks their results against the model. Clients continue for a
 * while after the faults stop, because latency bounds apply only then.
 */
export class Workload implements ReplicaWorkload {
  readonly #run: RunState;
  readonly #members = new Map<SimProcess, Member>();
  readonly #actions: readonly Action[];
  #windDownAt = NEVER;
  #isBurstDue: boolean;
  #waitingFor: string | null = 'the end of the faults';

  constructor(world: ReplicaWorld) {
    this.#run = new RunState(world);
    this.#actions = drawActions(this.#run, (client) => this.#othersOf(client));
    const { inFlightCommands, inFlightBytes } = world.limits;
    // A renewal waits for the commands in flight, so there must be few of them.
    this.#isBurstDue = inFlightCommands <= 4 || inFlightBytes <= 200;
    this.#poll();
  }

  optionsFor(
    id: string,
    process: SimProcess,
    database: SimulatedDatabase | null,
  ): ApplicationOptions {
    const run = this.#run;
    const incarnation = newIncarnation(id, this.#drawCode(id), run.now());
    run.history.incarnations.push(incarnation);
    const journal = new Journal(incarnation.code, drawJournalFaults(run, incarnation, process));
    const machine = database === null ? journal : durableJournal(journal, database);
    const application = { run, incarnation, process, journal, map: replicatedMap<Key, unknown>() };
    const listeners = new Listeners(application);
    this.#members.set(process, { ...application, listeners, client: null, servedAt: 0 });
    return { machine, machines: { [MAP]: application.map }, on: listeners.initialListeners() };
  }

  started({ process, replica }: StartedReplica): void {
    const member = this.#members.get(process);
    if (member === undefined) return;
    const client = new Client(member, replica);
    member.client = client;
    void replica.stopped.then((error) => {
      member.incarnation.failure = error && String(Object(error).code);
      if (member.incarnation.closingAt < NEVER) client.closed();
      else if (error === null)
        this.#run.world.violated(
          'no-spurious-shutdown',
          'a replica stopped without close() or an error',
        );
    });
    void this.#probe(member, client);
    void this.#act(member, client);
  }

  onProcessEvent(process: SimProcess, what: ProcessEvent): void {
    const member = this.#members.get(process);
    if (member === undefined) return;
    const { run, incarnation, client } = member;
    const pause = incarnation.pauses.at(-1);
    if (what === 'closing') client?.closing();
    else if (what === 'closed') client?.closed();
    else if (what === 'ended') incarnation.endedAt = Math.min(incarnation.endedAt, run.now());
    else if (what === 'resumed' && pause !== undefined) pause.untilAt = run.now();
    else if (pause?.untilAt !== NEVER)
      incarnation.pauses.push({ fromAt: run.now(), untilAt: NEVER });
    const isPlanned = incarnation.closingAt > run.history.stableAt && incarnation.closingAt < NEVER;
    if (run.isWindingDown && !isPlanned) run.disturbedAt = run.now();
  }

  hasFailedRestore(id: string): boolean {
    const incarnations = this.#run.history.incarnations.filter(
      (incarnation) => incarnation.id === id,
    );
    return incarnations.at(-1)?.hasFailedRestore === true;
  }

  windDown(): void {
    this.#windDownAt = this.#run.now();
    this.#run.disturbedAt = this.#windDownAt;
  }

  waitingFor(): string | null {
    return this.#waitingFor;
  }

  check(): readonly string[] {
    const { history } = this.#run;
    history.endAt = this.#run.now();
    for (const { incarnation, journal, client, listeners } of this.#members.values()) {
      incarnation.highestVersion = journal.highestVersion;
      incarnation.hasRegressed = journal.hasRegressed;
      incarnation.hasRestored = journal.restores > 0;
      if (client === null || incarnation.endedAt < NEVER) continue;
      read(client, 'end');
      history.lastEvents.push(...listeners.lastEvents(client.replica));
    }
    return checkGuarantees(history);
  }

  counts(): Readonly<Record<string, number>> {
    const { calls, steps, attempts, watches, incarnations } = this.#run.history;
    return {
      calls: calls.length,
      'commands applied': steps.filter(({ command }) => command !== null).length,
      'jobs run': attempts.filter(hasStarted).length,
      'jobs aborted': attempts.filter((attempt) => attempt.signaledAt < attempt.endedAt).length,
      'watch items': watches.flatMap(({ items }) => items).length,
      'version upgrades': new Set(steps.map(({ version }) => version || null)).size - 2,
      'restores that threw': incarnations.filter((incarnation) => incarnation.hasFailedRestore)
        .length,
      'outdated replicas stopped': incarnations.filter(
        (incarnation) => incarnation.failure === 'ERR_MACHINE_VERSION',
      ).length,
    };
  }

  #othersOf(client: Client): Client[] {
    const clients = [...this.#members.values()].flatMap((member) => member.client ?? []);
    return clients.filter(
      (other) => other !== client && isServing(other.incarnation, client.now()),
    );
  }

  /**
   * Picks a code version. One replica starts on the oldest; restarts mostly upgrade, sometimes roll
   * back.
   */
  #drawCode(id: string): number {
    const run = this.#run;
    const isFirst = !run.history.incarnations.some((incarnation) => incarnation.id === id);
    if (isFirst && id === run.world.ids[0]) return 1;
    return run.isWindingDown || run.chance(0.75) ? run.newestCode : run.between(1, run.newestCode);
  }

  async #act(member: Member, client: Client): Promise<void> {
    const { run, incarnation, process } = member;
    for (;;) {
      await process.sleep(run.between(0, 2 * ACT_EVERY_MS * run.world.ids.length));
      if (client.now() > run.activeUntil) return;
      // A newly started process cannot meet the model's latency bounds yet.
      if (incarnation.startedAt > this.#windDownAt && member.servedAt < incarnation.startedAt)
        continue;
      if (incarnation.code < run.newestCode && run.chance(0.06)) client.closeIfSafe();
      run.oneOf(this.#actions)(client, member);
    }
  }

  /** Notes when the replica is ready, and when it serves again after the last disturbance. */
  async #probe(member: Member, client: Client): Promise<void> {
    const { run, incarnation, process } = member;
    while (!client.replica.ready) await process.sleep(POLL_INTERVAL_MS);
    incarnation.readyAt = client.now();
    read(client, 'ready');
    while (client.replica.live) {
      const isDue = run.isWindingDown && member.servedAt < run.disturbedAt;
      const probedAt = client.now();
      const hasServed = isDue && (await writeJournal(client)) && (await syncAndRead(client));
      if (hasServed && client.now() < probedAt + CAUGHT_UP_MS) member.servedAt = probedAt;
      await process.sleep(isDue ? POLL_INTERVAL_MS : 150);
    }
  }

  /** Runs outside all processes, so it also sees entries that no client is waiting for. */
  #poll(): void {
    const run = this.#run;
    const nowAt = run.now();
    if (run.history.endAt < NEVER) return;
    if (run.isWindingDown) {
      const awaited = this.#awaited(nowAt);
      this.#waitingFor =
        nowAt < this.#windDownAt + SETTLE_TIMEOUT_MS || !this.#isStable() ? awaited : null;
    }
    run.world.scheduler.schedule(POLL_INTERVAL_MS, () => this.#poll());
  }

  #isStable(): boolean {
    const { history, disturbedAt } = this.#run;
    return disturbedAt < history.stableAt && history.stableAt < NEVER;
  }

  /**
   * Returns what the run is waiting for. Sets `stableAt` once every replica has served promptly
   * since the last disturbance.
   */
  #awaited(nowAt: number): string | null {
    const run = this.#run;
    const { history, world } = run;
    const serving = [...this.#members.values()].filter(({ incarnation, servedAt }) => {
      return isServing(incarnation, nowAt) && servedAt > run.disturbedAt;
    });
    if (serving.length < world.ids.length) return 'all replicas to serve promptly';
    if (!this.#isStable()) history.stableAt = nowAt + RENEWED_MS;
    run.activeUntil = Math.min(run.activeUntil, history.stableAt + STABLE_PHASE_MS);
    if (nowAt < run.activeUntil) return 'the clients';
    if (serving.some(({ client }) => client?.open.size !== 0)) return 'calls to settle';
    if (this.#isBurstDue) {
      // The burst runs last, because it would delay its process's other calls beyond the model's
      // bounds.
      this.#isBurstDue = false;
      const { client, process } = run.oneOf(serving);
      if (client !== null) process.deliver(0, () => requestForBurst(client));
      return 'a burst';
    }
    const quietMs = mayHaveLongLease(history) ? BETWEEN_TICKS_MS : IDLE_MS;
    return nowAt > (history.steps.at(-1)?.seenAt ?? 0) + quietMs ? null : 'an idle log';
  }
}

/** Restores must succeed eventually, because the run winds down only once all replicas are ready. */
const MAX_RESTORE_FAILURES = 15;

function drawJournalFaults(
  run: RunState,
  incarnation: Incarnation,
  process: SimProcess,
): JournalFaults {
  const slowShare = run.oneOf([0, 0.3, 0.8]);
  const failShare = run.oneOf([0, 0, 0.7]);
  let failures = 0;
  return {
    delay() {
      if (run.isBusy) return process.sleep(BUSY_MS);
      if (run.isWindingDown || !run.chance(slowShare)) return null;
      // During a long delay, this replica sees no lock grants or renewals.
      return process.sleep(run.chance(0.12) ? run.between(700, 2400) : run.between(0, 30));
    },
    afterItem() {
      if (run.isWindingDown || !run.chance(incarnation.readyAt < NEVER ? failShare : 0.05)) return;
      failures += 1;
      if (failures > MAX_RESTORE_FAILURES) return;
      incarnation.hasFailedRestore = true;
      run.world.write(incarnation.id, 'the restore of the journal throws');
      throw errorWith('ERR_RESTORE');
    },
  };
}

/** Each run has its own mix of calls. An action is in the list once for each unit of weight. */
function drawActions(run: RunState, othersOf: (client: Client) => Client[]): Action[] {
  const bookmarks: Bookmark[] = [];
  const burst = (act: () => void): void => {
    for (let left = run.between(3, 10); left > 0; left -= 1) act();
  };
  const weighted: [weight: number, Action][] = [
    [3, (client) => writeJournal(client)],
    [6, (client) => writeMap(client)],
    [2, writeWithToken],
    [1, (client) => burst(() => writeEither(client))],
    [3, syncAndRead],
    [1, (client) => read(client, 'nothing')],
    [3, (client) => watch(client, bookmarks)],
    [7, (client) => request(client)],
    [1, (client) => burst(() => request(client, 'x'))],
    // If a long-TTL holder crashes, the log never goes idle, so a third of the runs omit this.
    [
      run.oneOf([0, 4, 4]),
      (client) => run.isWindingDown || requestContendedLocks(client, othersOf(client)),
    ],
    [2, query],
    [2, singleton],
    [5, once],
    [1, makeInvalidCall],
    [1, (client, { listeners }) => listeners.listen(client.replica)],
  ];
  return weighted.flatMap(([weight, action]) => {
    return Array.from({ length: weight * run.oneOf([1, 1, 3]) }, () => action);
  });
}
