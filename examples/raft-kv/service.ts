/** Writes and linearizable reads on any server. */
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger, RaftNode } from 'quorate';
import { type Change, type Contact, encodeWrite, type KeyValueFSM } from './fsm.ts';
import { callPeer, HTTPError, NOT_APPLIED, OUTCOME_UNKNOWN } from './http.ts';

export const REQUEST_TIMEOUT_MS = 5000;
const RETRY_INTERVAL_MS = 50;
/** Leaves a read enough time to try the next leader if this one is frozen. */
const READ_INDEX_TIMEOUT_MS = 1000;

/** The parts of one running server. */
export interface Service {
  readonly raft: RaftNode;
  readonly fsm: KeyValueFSM;
  readonly logger: Logger;
  readonly self: Contact;
  readonly raftAddress: string;
  /** The open connections on which this server has received forwarded requests. */
  readonly peerSockets: Set<Socket>;
  isStopping: boolean;
}

/** The leader's reply to every forwarded request includes a log index. */
export interface IndexReply {
  readonly index: number;
}

/** Returns the current leader, or null if there is none or it has not published its address yet. */
export function currentLeader({ raft, fsm }: Service): Contact | null {
  const published = fsm.leader();
  // A copied disk or a restored backup contains the address of the original cluster's leader.
  if (published?.clusterID !== raft.clusterID()) return null;
  return published.id === raft.leaderWithID().id ? published : null;
}

/** Sends a request to one of the leader's `/leader` routes, which never forward it again. */
export async function forward<Reply extends IndexReply>(
  service: Service,
  operation: 'apply' | 'read-index' | 'join',
  body: object,
  signal: AbortSignal,
): Promise<Reply> {
  const leader = currentLeader(service);
  if (leader === null) throw new HTTPError(NOT_APPLIED, 'no leader is known');
  // The IDs let another server that has taken over the address reject the request.
  const query = new URLSearchParams({ id: leader.id, cluster: service.raft.clusterID() });
  const path = `/leader/${operation}?${query}`;
  const reply = await callPeer<Reply | null>(leader.httpAddress, path, body, signal);
  if (typeof reply?.index === 'number') return reply;
  throw new HTTPError(OUTCOME_UNKNOWN, `${leader.httpAddress} sent an invalid reply`);
}

function isLeader({ raft, self }: Service): boolean {
  return raft.leaderWithID().id === self.id;
}

/** Repeats an attempt until the request times out, but only while it certainly had no effect. */
async function retryIfNotApplied<T>(attempt: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  for (;;) {
    try {
      return await attempt(signal);
    } catch (error) {
      if (!(error instanceof HTTPError) || error.statusCode !== NOT_APPLIED) throw error;
      await sleep(RETRY_INTERVAL_MS);
      if (signal.aborted) throw error;
    }
  }
}

/** Commits a write. Fails with `NOT_APPLIED` if this server is not the leader. */
export async function applyAsLeader(
  { raft, isStopping }: Service,
  changes: readonly Change[],
  signal: AbortSignal,
): Promise<IndexReply> {
  if (isStopping) throw new HTTPError(NOT_APPLIED, 'the leader is shutting down');
  const future = raft.apply(encodeWrite(changes), { signal });
  const error = await future.error();
  if (error === null) return { index: future.index() };
  if (error.code === 'ERR_COMMAND_TOO_LARGE') throw new HTTPError(413, error.message);
  if (error.code === 'ERR_INVALID_COMMAND') throw new HTTPError(400, error.message);
  const status = future.outcome() === 'not-applied' ? NOT_APPLIED : OUTCOME_UNKNOWN;
  throw new HTTPError(status, error.message);
}

/** Commits a write through the leader, at most once. */
export function write(service: Service, changes: readonly Change[]): Promise<IndexReply> {
  return retryIfNotApplied((signal) =>
    isLeader(service)
      ? applyAsLeader(service, changes, signal)
      : forward(service, 'apply', changes, signal),
  );
}

/** Reports the failure of an operation that is always safe to repeat, such as a read. */
export function throwRetryable(error: Error): never {
  throw new HTTPError(NOT_APPLIED, error.message);
}

/** Waits until the local FSM has every write that was acknowledged before this call. */
export async function catchUp(service: Service, signal: AbortSignal): Promise<void> {
  if (isLeader(service)) {
    await service.raft.readIndex({ signal });
  } else {
    const attempt = AbortSignal.timeout(READ_INDEX_TIMEOUT_MS);
    const { index } = await forward(service, 'read-index', {}, attempt);
    await service.raft.waitForApplied(index, { signal });
  }
}

/** Performs a linearizable read of the local FSM. */
export async function read<T>(service: Service, query: (fsm: KeyValueFSM) => T): Promise<T> {
  await retryIfNotApplied((signal) => catchUp(service, signal).catch(throwRetryable));
  return query(service.fsm);
}
