import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { randomInteger, seededRandom } from '../../../internal/random.ts';
import { codeOf, hasCode } from '../../../raft/errors.ts';
import { type Lock, type LockMode, startReplica } from '../../../replica/index.ts';
import { append, type Note, nowMs } from './journal.ts';

/** What the service is started with, as JSON. */
export interface ServiceOptions {
  readonly id: string;
  /** Its name in the journal. */
  readonly name: string;
  readonly peers: Record<string, string>;
  readonly data: string;
  readonly journal: string;
  readonly seed: number;
}

const WRITE_EVERY_MS = 100;
const WRITE_TIMEOUT_MS = 2000;
const LOOK_EVERY_MS = 20;
/** Shorter pauses excuse nothing, so the journal does not need them. */
const MIN_PAUSE_MS = 100;

const { id, name, peers, data, journal, seed }: ServiceOptions = JSON.parse(process.argv[2] ?? '');
const random = seededRandom(seed);
const drawTtl = (): number => 1000 * randomInteger(random, 1, 3);

let awakeMs = nowMs();

/** Returns the time, and notes a pause that ends with it. */
function lookAtClock(): number {
  const [sinceMs, atMs] = [awakeMs, nowMs()];
  awakeMs = atMs;
  if (atMs - sinceMs >= MIN_PAUSE_MS) {
    append(journal, { kind: 'paused', sinceMs, process: name, atMs });
  }
  return atMs;
}

function note(what: Note): void {
  append(journal, { ...what, process: name, atMs: lookAtClock() });
}

let counter = 0;
const replica = await startReplica({
  id,
  peers,
  data,
  // A process that was away for seconds learns of its locks from a snapshot.
  config: { snapshotInterval: 1000, snapshotThreshold: 100, trailingLogs: 50 },
  machine: {
    apply: (amount: number) => (counter += amount),
    snapshot: () => [counter],
    async restore(items: AsyncIterable<number>) {
      for await (const item of items) counter = item;
    },
  },
});

async function write(token: number): Promise<void> {
  const sinceMs = nowMs();
  const options = { lock: token, timeout: WRITE_TIMEOUT_MS };
  const count = await replica.apply(1, options).catch((error: unknown) => {
    if (hasCode(error, 'ERR_NOT_APPLIED') || hasCode(error, 'ERR_OUTCOME_UNKNOWN')) return null;
    throw error;
  });
  note({ kind: 'wrote', token, sinceMs, count });
}

/** Writes for one to three seconds. Every second job ignores its signal. */
async function work({ name: lock, mode, token, signal }: Lock, ttlMs: number): Promise<number> {
  note({ kind: 'began', token, lock, mode, ttlMs });
  const noteAbort = (): void => note({ kind: 'aborted', token, code: codeOf(signal.reason) });
  if (signal.aborted) noteAbort();
  signal.addEventListener('abort', noteAbort);
  const endMs = nowMs() + randomInteger(random, 1000, 3000);
  const heedsSignal = random.next() < 1 / 2;
  let isWhole = false;
  while (!isWhole && !(heedsSignal && signal.aborted)) {
    await sleep(WRITE_EVERY_MS);
    await write(token);
    isWhole = nowMs() >= endMs;
  }
  signal.removeEventListener('abort', noteAbort);
  note({ kind: 'ended', token, isWhole });
  return token;
}

function jobOf(lock: string, ttlMs: number) {
  return (signal: AbortSignal, token: number) =>
    work({ name: lock, mode: 'exclusive', token, signal }, ttlMs);
}

async function lead(): Promise<void> {
  const ttl = drawTtl();
  await replica.whileLeader('leader', jobOf('leader', ttl), { ttl });
}

async function request(lock: string, mode: LockMode): Promise<void> {
  const ttl = drawTtl();
  await replica.locks.request(lock, { mode, ttl }, (held) => held && work(held, ttl));
}

/** Each process begins with job 0, so it also asks for all jobs that were done before its start. */
function nextJobs(interrupted: 'again' | 'leave'): () => Promise<void> {
  let number = 0;
  return async () => {
    const [lock, ttl] = [`${interrupted}/${number}`, drawTtl()];
    try {
      const token = await replica.once(lock, jobOf(lock, ttl), { ttl, interrupted });
      note({ kind: 'resolved', lock, token: token ?? null });
      number += 1;
    } catch (error) {
      if (!hasCode(error, 'ERR_LOCK_LOST') && !hasCode(error, 'ERR_OUTCOME_UNKNOWN')) throw error;
    }
  };
}

let closingMs: number | null = null;

/** Any error but that of a closing replica ends the process, with the code 1. */
async function repeat(call: () => Promise<void>): Promise<void> {
  try {
    while (closingMs === null) await call();
  } catch (error) {
    if (closingMs === null || !hasCode(error, 'ERR_RAFT_SHUTDOWN')) throw error;
  }
}

process.once('SIGTERM', () => {
  closingMs = nowMs();
  void replica.close();
});
// Ends with the test, also if that is killed.
process.stdin.resume().once('end', () => process.exit(1));
setInterval(lookAtClock, LOOK_EVERY_MS);

void repeat(lead);
void repeat(() => request('account', 'exclusive'));
void repeat(() => request('table', random.next() < 1 / 3 ? 'exclusive' : 'shared'));
void repeat(nextJobs('again'));
void repeat(nextJobs('leave'));

const failure = await replica.stopped;
if (closingMs !== null) note({ kind: 'closed', sinceMs: closingMs });
process.exit(failure === null ? 0 : 1);
