import type { Lock } from '../../../../addons/replica/locks/lock-runner.ts';
import { type Client, DEFAULT_TIMEOUT_MS, errorWith } from './client.ts';
import { type LockAttempt, NEVER } from './model/history.ts';
import { LONG_TTL_MS } from './model/lock-rules.ts';
import { query } from './reads.ts';
import { writeEither, writeJournal } from './writes.ts';

const DEFAULT_TTL_MS = 10_000;
const DEFAULT_RETENTION_MS = 30 * 24 * 3_600_000;
/** Clients move on to the next `once` job at this interval. */
const NEXT_JOB_MS = 700;
/** A busy journal takes longer than the shortest TTL to apply this many commands. */
const BURST_COMMANDS = 60;

type AttemptOptions = Pick<LockAttempt, 'kind' | 'name'> &
  Partial<
    Pick<LockAttempt, 'mode' | 'ifAvailable' | 'retentionMs' | 'skipsIfInterrupted' | 'isRepeat'>
  >;

function beginAttempt(
  client: Client,
  attemptOptions: AttemptOptions,
  ttl: number | undefined,
): LockAttempt {
  const attempt: LockAttempt = client.begin({
    mode: 'exclusive',
    ifAvailable: false,
    retentionMs: DEFAULT_RETENTION_MS,
    skipsIfInterrupted: false,
    isRepeat: false,
    ...attemptOptions,
    ttlMs: ttl ?? DEFAULT_TTL_MS,
    timeoutMs: attemptOptions.ifAvailable === true ? DEFAULT_TIMEOUT_MS : NEVER,
    startedAt: NEVER,
    token: 0,
    signaledAt: NEVER,
    silenceMs: 0,
    endedAt: NEVER,
    hasThrown: false,
  });
  client.run.history.attempts.push(attempt);
  client.trace(`${attempt.id} wants ${attempt.name}, ${attempt.mode}, ttl ${attempt.ttlMs}`);
  if (attempt.ttlMs < 2000 && client.run.chance(0.04)) client.blockEventLoop();
  return attempt;
}

/** `locks.request()`, or `lock()` and `release()`. */
export function request(client: Client, name = client.run.oneOf(client.run.names)): void {
  const { run, replica } = client;
  const kind = run.chance(0.25) ? 'lock' : 'request';
  const mode = run.oneOf([undefined, 'exclusive', 'shared', 'shared'] as const);
  const ifAvailable = kind === 'request' && run.chance(0.3);
  const ttl = run.oneOf(run.ttls);
  const attempt = beginAttempt(client, { kind, name, mode: mode ?? 'exclusive', ifAvailable }, ttl);
  const signal = !ifAvailable && run.chance(0.25) ? client.signalFor(attempt, 1500) : undefined;
  const options = { mode, ttl, signal };
  const job = (lock: Lock | null) => lock && runJob(client, attempt, lock.signal, lock);
  const hold = async (): Promise<string | null> => {
    if (kind === 'request') return replica.locks.request(name, { ...options, ifAvailable }, job);
    const lock = await replica.lock(name, options);
    try {
      return await job(lock);
    } finally {
      await Promise.race([lock.release(), ...(run.chance(0.2) ? [lock.release()] : [])]);
    }
  };
  void client.settle(
    attempt,
    hold().then((result) => result ?? 'undefined'),
  );
  // The query's response proves to the model that the request has been queued.
  if (run.chance(ifAvailable ? 0.8 : 0.25)) query(client);
}

/**
 * Acquires one lock per other client, which then waits for it. The TTL is minutes long, so no
 * renewal can mask a missed notification. A dead holder would keep such a lock past the end of the
 * run, so each name gets only these two requests, which abort when the clients stop.
 */
export function requestContendedLocks(client: Client, others: readonly Client[]): void {
  const { run, incarnation } = client;
  for (const other of others) {
    const name = `of ${run.newID(incarnation.id)}`;
    requestForMinutes(client, name, run.between(500, 2500));
    other.process.deliver(run.between(10, 50), () => requestForMinutes(other, name, 0));
  }
}

function requestForMinutes(client: Client, name: string, jobMs: number): void {
  const ttl = client.run.between(LONG_TTL_MS, 5 * LONG_TTL_MS);
  const attempt = beginAttempt(client, { kind: 'request', name }, ttl);
  const task = () => client.process.sleep(jobMs);
  const job = (lock: Lock) => runJob(client, attempt, lock.signal, lock, task);
  const signal = client.signalAtEnd(attempt);
  void client.settle(attempt, client.replica.locks.request(name, { ttl, signal }, job));
}

/** Runs a job that submits more writes at once than the journals can apply within its TTL. */
export function requestForBurst(client: Client): void {
  const { run, replica } = client;
  const name = 'burst';
  const ttl = 1000;
  const attempt = beginAttempt(client, { kind: 'request', name }, ttl);
  const burst = async (lock: Lock): Promise<void> => {
    run.isBusy = true;
    const write = () => writeJournal(client, run.oneOf([lock, null]));
    await Promise.all(Array.from({ length: BURST_COMMANDS }, write));
    run.isBusy = false;
  };
  const job = (lock: Lock) => runJob(client, attempt, lock.signal, lock, () => burst(lock));
  void client.settle(attempt, replica.locks.request(name, { ttl }, job));
}

export function singleton(client: Client): void {
  const { run, replica } = client;
  const name = run.oneOf(run.names);
  const ttl = run.oneOf(run.ttls);
  const attemptOptions = { kind: 'singleton', name: `-singleton/${name}` } as const;
  let attempt = beginAttempt(client, attemptOptions, ttl);
  const job = async (signal: AbortSignal, token: number): Promise<string> => {
    try {
      return await runJob(client, attempt, signal, token);
    } finally {
      // `singleton` requests the lock again, so record a new attempt.
      if (signal.aborted) {
        client.open.delete(attempt);
        run.history.calls.splice(run.history.calls.indexOf(attempt), 1);
        attempt = beginAttempt(client, { ...attemptOptions, isRepeat: true }, ttl);
      }
    }
  };
  void client.settle(() => attempt, replica.singleton(name, job, { ttl }).then(String));
}

export function once(client: Client): void {
  const { run, replica } = client;
  const newest = Math.floor(run.world.scheduler.nowMs / NEXT_JOB_MS);
  const name = `${run.chance(0.7) ? newest : run.between(0, newest)}`;
  const retention = run.oneOf([undefined, undefined, 0, 700, 2500]);
  const interrupted = run.oneOf([undefined, 'retry', 'skip'] as const);
  const ttl = run.oneOf(run.ttls);
  const kept = {
    retentionMs: retention ?? DEFAULT_RETENTION_MS,
    skipsIfInterrupted: interrupted === 'skip',
  };
  const attempt = beginAttempt(client, { kind: 'once', name: `-once/${name}`, ...kept }, ttl);
  const job = (signal: AbortSignal, token: number) => runJob(client, attempt, signal, token);
  void client.settle(
    attempt,
    replica.once(name, job, { ttl, retention, interrupted }).then(String),
  );
}

/**
 * Runs a job: performs `task`, sleeps and writes under its lock. May ignore its signal or throw.
 */
async function runJob(
  client: Client,
  attempt: LockAttempt,
  signal: AbortSignal,
  lock: Lock | number,
  task?: () => Promise<void>,
) {
  const { run, process } = client;
  attempt.startedAt = client.now();
  attempt.token = typeof lock === 'number' ? lock : lock.token;
  client.trace(`${attempt.id} starts with token ${attempt.token}`);
  const aborted = new Promise<void>((resolve) => {
    const note = (): void => {
      attempt.signaledAt = client.now();
      if (attempt.endedAt === NEVER) client.trace(`the signal of ${attempt.id} is aborted`);
      resolve();
    };
    if (signal.aborted) note();
    else signal.addEventListener('abort', note);
  });
  if (task !== undefined) await task();
  const isActive = attempt.startedAt < run.activeUntil;
  // Few calls wait for a `once` job, so it can afford to be long more often than other jobs.
  const isLong = isActive && !task && run.chance(attempt.kind === 'once' ? 0.3 : 0.12);
  if (isLong) void measureSilence(client, attempt);
  if (isLong && run.chance(0.3)) process.deliver(run.between(0, 100), () => client.closeIfSafe());
  if (isActive && run.chance(0.2)) writeEither(client, lock);
  if (isLong || run.chance(0.8)) {
    const done = process.sleep(isLong ? run.between(600, 2200) : run.between(0, isActive ? 80 : 5));
    await (run.chance(0.5) ? done : Promise.race([done, aborted]));
  }
  if (isActive && run.chance(signal.aborted ? 0.8 : 0.2)) writeEither(client, lock);
  attempt.hasThrown = run.chance(0.15);
  attempt.endedAt = client.now();
  client.trace(`${attempt.id} ends${attempt.hasThrown ? ' with an error' : ''}`);
  if (attempt.hasThrown) throw errorWith('ERR_JOB');
  return attempt.id;
}

/**
 * Measures how long the replica neither starts nor finishes a batch. It cannot have seen a renewal
 * that was sent during that time. The start counts because a renewal takes effect within its batch,
 * but `fsmIndex` advances only after the whole batch.
 */
async function measureSilence(client: Client, attempt: LockAttempt): Promise<void> {
  let last = { applied: -1, isApplying: false, sinceAt: 0 };
  while (Math.min(attempt.signaledAt, attempt.endedAt) === NEVER) {
    const { fsmIndex: applied, commitIndex } = client.replica.status();
    const isApplying = commitIndex > applied;
    const nowAt = client.now();
    if (applied !== last.applied || isApplying !== last.isApplying) {
      last = { applied, isApplying, sinceAt: nowAt };
    }
    attempt.silenceMs = Math.max(attempt.silenceMs, nowAt - last.sinceAt);
    await client.process.sleep(60);
  }
}
