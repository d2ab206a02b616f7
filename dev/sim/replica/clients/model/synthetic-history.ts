import {
  type Call,
  type Entry,
  History,
  type Incarnation,
  type LockAttempt,
  type MapRequest,
  NEVER,
  newIncarnation,
  type Query,
  type Read,
  type Watch,
  type Write,
} from './history.ts';

/**
 * A synthetic history for testing the model: two ready replicas, with faults for the first 10 s.
 */
export class SyntheticHistory extends History {
  readonly a = this.incarnation('a');
  readonly b = this.incarnation('b');
  override voters = ['a', 'b'];
  override stableAt = 10_000;
  override endAt = 30_000;

  incarnation(id: string, fields: Partial<Incarnation> = {}): Incarnation {
    const incarnation = { ...newIncarnation(id, 1, 0), readyAt: 1, ...fields };
    this.incarnations.push(incarnation);
    return incarnation;
  }

  /** By default, a `sync()` of the first replica that succeeds after a millisecond. */
  call<Fields extends Partial<Call>>(calledAt: number, fields: Fields): Call & Fields {
    const call = {
      incarnation: this.a,
      kind: 'sync' as const,
      id: `c${this.calls.length}`,
      calledAt,
      timeoutMs: NEVER,
      abortedAt: NEVER,
      settledAt: calledAt + 1,
      outcome: 'ok',
      cause: '',
      result: '',
      ...fields,
    };
    this.calls.push(call);
    return call;
  }

  /** Adds a journal command, with an unknown outcome by default. */
  write(id: string, calledAt: number, fields: Partial<Write> = {}): Write {
    const request = { returnsError: false, onlyVersion: null };
    const own = { id, command: id, request, token: null, outcome: 'ERR_OUTCOME_UNKNOWN' };
    const write: Write = this.call(calledAt, { kind: 'apply', ...own, ...fields });
    this.writes.push(write);
    return write;
  }

  /** An entry that applies this command, or none. */
  step(write: Write | null, seenAt: number, entries: readonly Entry[] = [], version = 1): void {
    const index = this.steps.length + 1;
    this.steps.push({ index, seenAt, command: write?.command ?? null, version, entries });
  }

  /** Adds a journal command that is applied immediately. */
  applied(id: string, calledAt: number, fields: Partial<Write> = {}): Write {
    const write = this.write(id, calledAt, fields);
    this.step(write, calledAt + 0.5);
    return write;
  }

  /** Adds a command that sets key `k` immediately, using `calledAt` as the revision. */
  set(value: string, calledAt: number, ttl?: number, fields: Partial<Write> = {}): Entry {
    const changes = [{ key: 'k', value, ...(ttl !== undefined && { ttl }) }];
    const request: MapRequest = { isTransaction: false, checks: [], changes };
    const entry = { key: 'k', value, revision: calledAt };
    this.step(this.write(value, calledAt, { request, ...fields }), calledAt + 0.5, [entry]);
    return entry;
  }

  read(after: Read['after'], fields: Partial<Read>): void {
    const empty = { lines: [], prefix: '', entries: [], version: 1 };
    this.reads.push({ incarnation: this.a, after, ...empty, ...fields });
  }

  watch(items: Watch['items']): void {
    this.watches.push(this.call(2, { kind: 'watch', prefix: '', items, settledAt: NEVER }));
  }

  /** Adds a request for lock `x` whose job succeeds, using `startedAt` as the token. */
  attempt(
    calledAt: number,
    startedAt: number,
    endedAt: number,
    fields: Partial<LockAttempt> = {},
  ): LockAttempt {
    const id = `t${this.attempts.length}`;
    const attempt: LockAttempt = this.call(calledAt, {
      kind: 'request',
      id,
      name: 'x',
      mode: 'exclusive',
      ttlMs: 1000,
      ifAvailable: false,
      retentionMs: 5000,
      skipsIfInterrupted: false,
      isRepeat: false,
      startedAt,
      token: startedAt,
      signaledAt: NEVER,
      silenceMs: 0,
      endedAt,
      hasThrown: false,
      settledAt: endedAt + 1,
      result: startedAt === NEVER ? 'undefined' : id,
      ...fields,
    });
    this.attempts.push(attempt);
    return attempt;
  }

  query(calledAt: number, lists: Partial<Query>): void {
    this.queries.push(this.call(calledAt, { kind: 'query', held: [], pending: [], ...lists }));
  }
}

/**
 * Defines a test case for the model.
 *
 * @param fill builds a history that violates the guarantee if `isBad`, or else a similar valid one
 */
export function breaks(
  guarantee: string,
  what: string,
  fill: (history: SyntheticHistory, isBad: boolean) => void,
) {
  return { guarantee, what, fill };
}
