import {
  type Call,
  type Entry,
  History,
  type Life,
  type MapRequest,
  NEVER,
  newLife,
  type Query,
  type Read,
  type Turn,
  type Watch,
  type Write,
} from './history.ts';

/** A history for tests of the model: two ready replicas, and faults until 10 seconds. */
export class MadeUpHistory extends History {
  readonly a = this.life('a');
  readonly b = this.life('b');
  override voters = ['a', 'b'];
  override calmAt = 10_000;
  override endAt = 30_000;

  life(id: string, fields: Partial<Life> = {}): Life {
    const life = { ...newLife(id, 1, 0), readyAt: 1, ...fields };
    this.lives.push(life);
    return life;
  }

  /** By default, a `sync()` of the first replica that succeeds after a millisecond. */
  call<Fields extends Partial<Call>>(calledAt: number, fields: Fields): Call & Fields {
    const call = {
      life: this.a,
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

  /** A command of the journal, whose outcome is unknown unless `fields` say otherwise. */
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

  /** A command of the journal that is applied at once. */
  applied(id: string, calledAt: number, fields: Partial<Write> = {}): Write {
    const write = this.write(id, calledAt, fields);
    this.step(write, calledAt + 0.5);
    return write;
  }

  /** A command that sets the key `k` at once, with its moment as the revision. */
  set(value: string, calledAt: number, ttl?: number, fields: Partial<Write> = {}): Entry {
    const changes = [{ key: 'k', value, ...(ttl !== undefined && { ttl }) }];
    const request: MapRequest = { isTransaction: false, checks: [], changes };
    const entry = { key: 'k', value, revision: calledAt };
    this.step(this.write(value, calledAt, { request, ...fields }), calledAt + 0.5, [entry]);
    return entry;
  }

  read(after: Read['after'], fields: Partial<Read>): void {
    const empty = { lines: [], prefix: '', entries: [], version: 1 };
    this.reads.push({ life: this.a, after, ...empty, ...fields });
  }

  watch(items: Watch['items']): void {
    this.watches.push(this.call(2, { kind: 'watch', prefix: '', items, settledAt: NEVER }));
  }

  /** A request for the lock `x` whose job succeeds, with the moment of its start as the token. */
  turn(calledAt: number, startedAt: number, endedAt: number, fields: Partial<Turn> = {}): Turn {
    const id = `t${this.turns.length}`;
    const turn: Turn = this.call(calledAt, {
      kind: 'request',
      id,
      name: 'x',
      mode: 'exclusive',
      ttlMs: 1000,
      ifAvailable: false,
      keepMs: 5000,
      leaves: false,
      isRepeat: false,
      startedAt,
      token: startedAt,
      signalledAt: NEVER,
      silenceMs: 0,
      endedAt,
      hasThrown: false,
      settledAt: endedAt + 1,
      result: startedAt === NEVER ? 'undefined' : id,
      ...fields,
    });
    this.turns.push(turn);
    return turn;
  }

  query(calledAt: number, lists: Partial<Query>): void {
    this.queries.push(this.call(calledAt, { kind: 'query', held: [], pending: [], ...lists }));
  }
}

/**
 * A case for tests of the model.
 *
 * @param fill makes a history that breaks `promise` if `isBad`, and a similar right one otherwise
 */
export function breaks(
  promise: string,
  what: string,
  fill: (history: MadeUpHistory, isBad: boolean) => void,
) {
  return { promise, what, fill };
}
