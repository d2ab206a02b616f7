import type { Log, ServerID } from '../../../index.ts';
import type { TypedStateMachine } from '../../../typed.ts';
import { BuiltInMachine } from '../commands/built-in.ts';
import { type ClockItem, ClusterClock } from '../time/cluster-clock.ts';
import { nextMonotonicNumber } from '../time/monotonic-number.ts';
import {
  type LockCommand,
  type LockMode,
  parseLockCommand,
  type RecordCommand,
  type RequestCommand,
} from './lock-command.ts';

/** The completed `once` jobs, each remembered for its `retention`. */
class CompletedJobs {
  /**
   * Advances only when a job is recorded. Using the main cluster clock would require ticks for as
   * long as any job is remembered.
   */
  readonly time = new ClusterClock(Number.POSITIVE_INFINITY);
  /** When each job's retention expires, by lock name. */
  readonly #expiryMs = new Map<string, number>();

  has(name: string): boolean {
    return (this.#expiryMs.get(name) ?? -1) >= this.time.timeMs;
  }

  /** True if the job is remembered now, and would not be after another `elapsedMs`. */
  expiresWithin(name: string, elapsedMs: number): boolean {
    return this.has(name) && (this.#expiryMs.get(name) ?? 0) < this.time.timeMs + elapsedMs;
  }

  record(name: string, { tick, elapsedMs, keepMs }: RecordCommand): void {
    // If two records carry the same tick number, the second adds no time but still consumes the
    // next number. Otherwise a third record would charge earlier time to the second's retention.
    const { nextTick } = this.time;
    this.time.apply({ tick: nextTick, elapsedMs: tick === nextTick ? elapsedMs : 0 });
    this.set(name, this.time.timeMs + keepMs);
  }

  set(name: string, endsMs: number): void {
    // Keep the same order on all replicas, whether or not an expired record was pruned here.
    this.#expiryMs.delete(name);
    this.#expiryMs.set(name, endsMs);
  }

  /** Returns the jobs for a snapshot, and prunes expired ones, which `has` already ignores. */
  entries(): [name: string, endsMs: number][] {
    for (const name of this.#expiryMs.keys()) if (!this.has(name)) this.#expiryMs.delete(name);
    return [...this.#expiryMs];
  }

  clear(): void {
    this.#expiryMs.clear();
  }
}

/** A request for a lock, waiting or granted. */
export interface TableRequest {
  readonly id: string;
  readonly name: string;
  readonly mode: LockMode;
  readonly lease: string;
  /** `null` while waiting. */
  token: number | null;
}

/** Keeps the requests of one process alive. */
interface Lease {
  readonly server: ServerID;
  readonly ttlMs: number;
  endsMs: number;
  readonly requests: Set<TableRequest>;
}

/** The requests for one lock name, in log order. */
interface Queue {
  readonly held: Set<TableRequest>;
  readonly waiting: Set<TableRequest>;
}

/** A snapshot item. */
type LockItem =
  | { readonly kind: 'table'; readonly lastToken: number; readonly jobTime: ClockItem }
  | ({ readonly kind: 'lease'; readonly id: string } & Omit<Lease, 'requests'>)
  | ({ readonly kind: 'request' } & TableRequest)
  | { readonly kind: 'job'; readonly name: string; readonly endsMs: number };

/** Returns true for the snapshot items kept in a backup: the last token and completed jobs. */
export function isKeptInBackup(item: unknown): boolean {
  const { kind }: Partial<LockItem> = Object(item);
  return kind === 'table' || kind === 'job';
}

/**
 * The replicated lock state: a queue per lock name, and the leases that keep requests alive. The
 * entry that releases a lock also grants it to the next request.
 *
 * If waiters retried after every release instead, each handover would cost one entry per waiter,
 * and the leader's process would usually win. Lock commands go through the client session, so a
 * release is ordered after the writes made under the lock. Only renewals may overtake.
 */
export class LockTable
  extends BuiltInMachine
  implements TypedStateMachine<LockCommand, boolean, LockItem>
{
  readonly immutableItems = true;
  readonly jobs = new CompletedJobs();
  /** Called after an entry is applied, for each request that it granted or removed. */
  onChange: (id: string) => void = () => {};
  /** Called while applying a lock request for a completed job. */
  onDoneJobRequested: (name: string) => void = () => {};
  /** The number of snapshot restores in this process. */
  restores = 0;
  readonly #leases = new Map<string, Lease>();
  /** In log order. */
  readonly #requests = new Map<string, TableRequest>();
  readonly #queues = new Map<string, Queue>();
  readonly #holders = new Map<number, TableRequest>();
  #lastToken = 0;
  #changed: string[] = [];

  get hasDeadlines(): boolean {
    return this.#leases.size > 0;
  }

  /** Returns a request's token: `null` while waiting, `undefined` if it is not in the table. */
  tokenOf(id: string): number | null | undefined {
    return this.#requests.get(id)?.token;
  }

  /** True while the lock with this token is held. */
  isHeld(token: number): boolean {
    return this.#holders.has(token);
  }

  /** Returns true if this lock's job is recorded and no longer running. */
  isDone(name: string): boolean {
    return this.jobs.has(name) && !this.#queues.has(name);
  }

  hasLease(lease: string): boolean {
    return this.#leases.has(lease);
  }

  /** Returns the IDs of a lease's requests. */
  requestsOf(lease: string): string[] {
    return Array.from(this.#leases.get(lease)?.requests ?? [], ({ id }) => id);
  }

  /** Returns all requests in log order, each with the requesting server. */
  list(): (TableRequest & { readonly server: ServerID })[] {
    return Array.from(this.#requests.values(), (request) => {
      return { ...request, server: this.#leases.get(request.lease)?.server ?? '' };
    });
  }

  parseCommand(value: unknown): LockCommand {
    return parseLockCommand(value);
  }

  apply(command: LockCommand, log: Log): boolean {
    const response = this.#execute(command, log);
    this.#emitChanges();
    return response;
  }

  /**
   * Removes expired and empty leases. An empty lease survives until the next tick, because more
   * requests for it may have been in flight when it became empty.
   */
  expire(_fromMs: number, log: Log): false {
    const expired: TableRequest[] = [];
    for (const [id, { endsMs, requests }] of this.#leases) {
      if (requests.size > 0 && endsMs > this.time.timeMs) continue;
      this.#leases.delete(id);
      for (const request of requests) expired.push(request);
    }
    this.#drop(expired, log);
    this.#emitChanges();
    return false;
  }

  snapshot(): LockItem[] {
    const jobTime = this.jobs.time.snapshot();
    const items: LockItem[] = [{ kind: 'table', lastToken: this.#lastToken, jobTime }];
    for (const [id, { server, ttlMs, endsMs }] of this.#leases) {
      items.push({ kind: 'lease', id, server, ttlMs, endsMs });
    }
    for (const request of this.#requests.values()) items.push({ kind: 'request', ...request });
    for (const [name, endsMs] of this.jobs.entries()) items.push({ kind: 'job', name, endsMs });
    return items;
  }

  /**
   * Replaces the table atomically, because this process keeps reading it while a snapshot arrives.
   * An empty item list restores an empty table.
   */
  async restore(items: AsyncIterable<LockItem>): Promise<void> {
    const all: LockItem[] = new LockTable().snapshot();
    for await (const item of items) all.push(item);
    const parts = [this.#leases, this.#requests, this.#queues, this.#holders, this.jobs];
    for (const part of parts) part.clear();
    for (const item of all) this.#restoreItem(item);
    this.restores += 1;
  }

  #restoreItem(item: LockItem): void {
    if (item.kind === 'job') this.jobs.set(item.name, item.endsMs);
    else if (item.kind === 'request') {
      const { id, name, mode, lease, token } = item;
      this.#add({ id, name, mode, lease, token });
    } else if (item.kind === 'lease') {
      const { id, server, ttlMs, endsMs } = item;
      this.#leases.set(id, { server, ttlMs, endsMs, requests: new Set() });
    } else {
      this.#lastToken = item.lastToken;
      this.jobs.time.restore(item.jobTime);
    }
  }

  #execute(command: LockCommand, log: Log): boolean {
    switch (command.kind) {
      case 'request':
        return this.#request(command, log);
      case 'record':
        return this.#record(command, log);
      case 'drop': {
        const request = this.#requests.get(command.id);
        if (request !== undefined) this.#drop([request], log);
        return true;
      }
      case 'renew': {
        const lease = this.#leases.get(command.lease);
        if (lease !== undefined) lease.endsMs = this.time.expiryTime(lease.ttlMs);
        return true;
      }
    }
  }

  /**
   * A request must not renew its lease. Otherwise, a process that has stopped applying the log
   * could keep a lock that it does not know it holds.
   */
  #request({ id, name, mode, ifAvailable, lease, opens }: RequestCommand, log: Log): boolean {
    if (opens !== null && !this.#leases.has(lease)) {
      const endsMs = this.time.expiryTime(opens.ttlMs);
      this.#leases.set(lease, { ...opens, endsMs, requests: new Set() });
    }
    if (!this.#leases.has(lease) || this.#requests.has(id)) return true;
    const queue = this.#queues.get(name);
    const isFree = queue === undefined || (queue.waiting.size === 0 && isCompatible(queue, mode));
    if (ifAvailable && !isFree) return false;
    this.#add({ id, name, mode, lease, token: null });
    this.#grantWaiters(name, log);
    if (this.jobs.has(name)) this.onDoneJobRequested(name);
    return true;
  }

  #record(command: RecordCommand, log: Log): boolean {
    const request = this.#holders.get(command.token);
    if (request === undefined) return false;
    this.jobs.record(request.name, command);
    if (command.releases) this.#drop([request], log);
    return true;
  }

  /** Removes all requests before granting, so that none being dropped is granted a lock. */
  #drop(requests: readonly TableRequest[], log: Log): void {
    for (const request of requests) this.#remove(request);
    for (const { name } of requests) this.#grantWaiters(name, log);
  }

  /**
   * Grants the lock to as many waiters as possible, in order, or removes them if its job is done.
   */
  #grantWaiters(name: string, log: Log): void {
    const queue = this.#queues.get(name);
    if (queue === undefined) return;
    for (const request of queue.waiting) {
      if (!isCompatible(queue, request.mode)) return;
      if (this.jobs.has(name)) this.#remove(request);
      else this.#grant(queue, request, log);
    }
  }

  #grant(queue: Queue, request: TableRequest, log: Log): void {
    this.#lastToken = nextMonotonicNumber(this.#lastToken, log);
    request.token = this.#lastToken;
    queue.waiting.delete(request);
    queue.held.add(request);
    this.#holders.set(request.token, request);
    this.#changed.push(request.id);
  }

  #add(request: TableRequest): void {
    const { id, name, lease, token } = request;
    const queue = this.#queues.getOrInsertComputed(name, () => ({
      held: new Set(),
      waiting: new Set(),
    }));
    this.#requests.set(id, request);
    this.#leases.get(lease)?.requests.add(request);
    (token === null ? queue.waiting : queue.held).add(request);
    if (token !== null) this.#holders.set(token, request);
  }

  #remove(request: TableRequest): void {
    const { id, name, lease, token } = request;
    const queue = this.#queues.get(name);
    queue?.held.delete(request);
    queue?.waiting.delete(request);
    if (queue?.held.size === 0 && queue.waiting.size === 0) this.#queues.delete(name);
    this.#requests.delete(id);
    this.#leases.get(lease)?.requests.delete(request);
    if (token !== null) this.#holders.delete(token);
    this.#changed.push(id);
  }

  #emitChanges(): void {
    const changed = this.#changed;
    this.#changed = [];
    for (const id of changed) this.onChange(id);
  }
}

/** Returns true if a request in this mode is compatible with the current holders. */
function isCompatible({ held }: Queue, mode: LockMode): boolean {
  const [first] = held;
  return first === undefined || (first.mode === 'shared' && mode === 'shared');
}
