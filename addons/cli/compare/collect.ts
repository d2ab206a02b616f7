import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Server, ServerID } from '../../../index.ts';
import { cliCommand } from '../../../internal/shell-command.ts';
import { humanizeDuration, printable } from '../../../internal/text.ts';
import { asError } from '../../../raft/internal.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import type { Digest, HashedItem } from '../../admin/compare/digest.ts';
import type { StatusResponses } from '../../admin/diagnosis/status-responses.ts';
import {
  BUCKET,
  CLOSE_COMPARISON,
  DIGEST,
  MARK_COMPARISON,
  OPEN_COMPARISON,
} from '../../admin/requests/compare.ts';
import type { Connection } from '../connection.ts';
import { Exit, Failure } from '../terminal/exit.ts';
import { type Difference, differencesIn, differingBuckets, groupByState } from './differences.ts';
import type { Comparison } from './report.ts';

const MAX_PAUSE_MS = 500;
const CLOSE_TIMEOUT_MS = 2000;
/** Each bucket costs one request per group of servers. */
const MAX_FETCHED_BUCKETS = 10;

const reasonOf = (error: unknown): string => printable(asError(error).message);

function findLeader({ servers }: StatusResponses): AdminStatus {
  const statuses = servers.flatMap(({ response }) =>
    response.kind === 'status' ? response.status : [],
  );
  const [leader] = statuses.filter(({ role }) => role === 'Leader').sort((a, b) => b.term - a.term);
  if (leader !== undefined) return leader;
  const [first] = servers;
  if (statuses.length === 0 && first !== undefined && 'error' in first.response) {
    throw new Failure(Exit.CannotRun, `could not query ${first.address}: ${first.response.error}`);
  }
  const advice = `do: ${cliCommand('status', first?.address ?? 'ADDRESS')}`;
  if (servers.some(({ response }) => response.kind === 'raft')) {
    const text = 'A comparison requires a quorate leader that calls serveAdmin().';
    throw new Failure(Exit.CannotRun, `${text}\n${advice}`);
  }
  const named = servers.find(({ id }) => statuses.some((status) => status.leader === id));
  if (named?.response.kind === 'rejected') {
    throw new Failure(Exit.CannotRun, `could not query ${named.id}: ${named.response.error}`);
  }
  throw new Failure(Exit.NoWrites, `A comparison needs a leader, and none was found.\n${advice}`);
}

/** Returns the reason a member cannot be compared, or `null`. */
function skipReason({ servers }: StatusResponses, { id }: Server): string | null {
  const response = servers.find((asked) => asked.id === id)?.response;
  if (response?.kind === 'raft') return 'it is a Go server, or lacks serveAdmin()';
  if (response !== undefined && response.kind !== 'status') return response.error;
  return (response?.status.id ?? id) === id ? null : 'another server has its address';
}

/** Coordinates one comparison from the CLI. */
class Collector {
  readonly digests = new Map<ServerID, Digest>();
  readonly skipped = new Map<ServerID, string>();
  readonly #name = randomUUID();
  readonly #connection: Connection;
  readonly #members: readonly Server[];
  readonly #opened: Server[] = [];

  constructor(connection: Connection, members: readonly Server[]) {
    this.#connection = connection;
    this.#members = members;
  }

  /**
   * Opens the comparison on all members, and waits until none is writing a snapshot, because a
   * second barrier would pause the others again. Returns true if it had to wait.
   */
  async open(waitMs: number): Promise<boolean> {
    await this.#queryAll(async (member) => {
      await this.#connection.call(member, OPEN_COMPARISON, this.#name);
      this.#opened.push(member);
    });
    // The barrier does not exist yet, so ask about an index that no server has passed.
    const params = { name: this.#name, index: Number.MAX_SAFE_INTEGER };
    const endMs = performance.now() + waitMs;
    for (let hasWaited = false; ; hasWaited = true) {
      let isAnyBusy = false;
      await this.#queryAll(async (member) => {
        if ((await this.#connection.call(member, DIGEST, params)).isBusy) isAnyBusy = true;
      });
      if (!isAnyBusy || performance.now() > endMs) return hasWaited;
      await sleep(MAX_PAUSE_MS);
    }
  }

  /** Appends the barrier, and returns its index. */
  async mark(leader: AdminStatus, waitMs: number): Promise<number> {
    const member = this.#members.find(({ id }) => id === leader.id) ?? leader;
    try {
      return await this.#connection.call(member, MARK_COMPARISON, this.#name, waitMs);
    } catch (error) {
      const text = `Nothing was compared: the leader ${leader.id} failed: ${reasonOf(error)}`;
      throw new Failure(Exit.CannotRun, text);
    }
  }

  /** Polls for digests. Finished members are polled too, so their comparisons do not expire. */
  async awaitDigests(index: number, waitMs: number): Promise<void> {
    const endMs = performance.now() + waitMs;
    const isPending = ({ id }: Server): boolean => !this.digests.has(id) && !this.skipped.has(id);
    for (let pauseMs = 5; this.#members.some(isPending); pauseMs *= 2) {
      await sleep(Math.min(pauseMs, MAX_PAUSE_MS));
      await this.#queryAll(async (member) => {
        const params = { name: this.#name, index };
        const { digest, failure } = await this.#connection.call(member, DIGEST, params);
        if (failure !== null) throw new Error(failure);
        if (digest !== null) this.digests.set(member.id, digest);
        else if (performance.now() > endMs) {
          throw new Error(`timed out after ${humanizeDuration(waitMs)} (see --wait)`);
        }
      });
    }
  }

  /** Fetches the first buckets that differ, from one server of each group. */
  async differences(groups: readonly ServerID[][]) {
    const buckets = differingBuckets([...this.digests.values()]);
    const differences: Difference[] = [];
    let hasMore = buckets.length > MAX_FETCHED_BUCKETS;
    for (const { machine, bucket } of buckets.slice(0, MAX_FETCHED_BUCKETS)) {
      const lists = await Promise.all(groups.map(([id]) => this.#fetchBucket(id, machine, bucket)));
      const fetched = lists.filter((list) => list !== null);
      if (fetched.length < lists.length) hasMore = true;
      else differences.push(...differencesIn(machine, groups, fetched));
    }
    return { differences, hasMore };
  }

  /** Closes the comparison. It expires automatically on servers that miss this request. */
  async close(): Promise<void> {
    await Promise.allSettled(
      this.#opened.map((member) =>
        this.#connection.call(member, CLOSE_COMPARISON, this.#name, CLOSE_TIMEOUT_MS),
      ),
    );
  }

  async #fetchBucket(
    id: ServerID | undefined,
    machine: string,
    bucket: number,
  ): Promise<HashedItem[] | null> {
    const member = this.#members.find((one) => one.id === id);
    if (member === undefined) return null;
    const params = { name: this.#name, machine, bucket };
    return await this.#connection.call(member, BUCKET, params).catch(() => null);
  }

  /** Queries all members, and skips any that fails before returning its digest. */
  async #queryAll(ask: (member: Server) => Promise<void>): Promise<void> {
    const asked = this.#members.filter(({ id }) => !this.skipped.has(id));
    const skip = ({ id }: Server, error: unknown): void => {
      if (!this.digests.has(id)) this.skipped.set(id, reasonOf(error));
    };
    await Promise.all(asked.map((member) => ask(member).catch((error) => skip(member, error))));
  }
}

/**
 * Compares the state of all members at one log index.
 *
 * @param waitMs how long a server may take to finish a snapshot, and then to hash its state
 */
export async function compareMembers(
  connection: Connection,
  takeSurvey: () => Promise<StatusResponses>,
  waitMs: number,
): Promise<Comparison> {
  const survey = await takeSurvey();
  let leader = findLeader(survey);
  const { members, isReplica } = leader;
  const collector = new Collector(connection, members);
  const { digests, skipped } = collector;
  for (const member of members) {
    const reason = skipReason(survey, member);
    if (reason !== null) skipped.set(member.id, reason);
  }
  try {
    if (await collector.open(waitMs)) leader = findLeader(await takeSurvey());
    const index = await collector.mark(leader, waitMs);
    await collector.awaitDigests(index, waitMs);
    const groups = groupByState(digests);
    const items = await collector.differences(groups);
    return { index, isReplica, leader: leader.id, members, digests, skipped, groups, ...items };
  } finally {
    await collector.close();
  }
}
