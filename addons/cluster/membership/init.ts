/** Creates a cluster, unless one may exist already. */

import type { Future, LeaderInfo, ServerAddress, Timeout } from '../../../index.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { resolvesWithin } from '../../../internal/time/wait.ts';
import { isError } from '../../../internal/type-guards.ts';
import { hasCode, wrapError } from '../../../raft/internal.ts';
import { INIT, INIT_TIMEOUT_MS } from '../../admin/requests/init.ts';
import { createHandler, type Handler } from '../../admin/requests/request.ts';
import { identify, UnsupportedServerError } from '../call-once.ts';
import type { LocalServer, Seeds } from '../local-server.ts';
import { type Identity, LEADER_TIMEOUT_MS } from '../requests.ts';
import { keepTrying } from './keep-trying.ts';
import { MAX_ADDRESSES, readSeedNames, resolve } from './seeds.ts';

function refusal(text: string): RaftError {
  return new RaftError('ERR_CANT_BOOTSTRAP', `${text}. Skip init: join() does the rest`);
}

function assertNoEntries({ raft }: LocalServer): void {
  if (raft.lastIndex() > 0) throw refusal('this server already belongs to a cluster');
}

/** An empty list is what a blank variable or a failed discovery gives, so it proves nothing. */
function assertHasSeeds({ address }: LocalServer, seeds: readonly ServerAddress[]): void {
  if (seeds.length > 0) return;
  const text = 'init has no seeds, so it cannot tell whether a cluster exists';
  throw new RaftError(
    'ERR_INVALID_ARGUMENT',
    `${text}. A single server must list itself: ${address}`,
  );
}

function isSelf(local: LocalServer, { id, address }: Identity): boolean {
  return id === local.id && address === local.address;
}

function unconfirmed(seed: ServerAddress, cause: unknown): Error {
  return wrapError('ERR_PEER_UNREACHABLE', `cannot confirm that ${seed} is empty`, cause);
}

/** Waits for all, and throws the first error, preferring one that shows that a cluster exists. */
async function allOf<T>(pending: Promise<T>[]): Promise<T[]> {
  const results = await Promise.allSettled(pending);
  const errors = results.flatMap((result) => (result.status === 'rejected' ? result.reason : []));
  const error = errors.find((one) => hasCode(one, 'ERR_CANT_BOOTSTRAP')) ?? errors[0];
  if (error !== undefined) throw error;
  return Promise.all(pending);
}

/** Throws unless a server confirms that it is empty. Returns the error if none was reached. */
async function askIfEmpty(local: LocalServer, seed: ServerAddress, signal: AbortSignal) {
  const peer = await identify(local, seed, signal).catch((error: unknown) => {
    if (error instanceof UnsupportedServerError) throw unconfirmed(seed, error);
    return unconfirmed(seed, error);
  });
  if (isError(peer) || isSelf(local, peer)) return peer;
  // A server has its leader's term, which is at least 2. An interrupted bootstrap leaves term 1.
  if (peer.lastIndex > 0 || peer.term > 1) throw refusal(`${seed} already belongs to a cluster`);
  if (!peer.isInitializing) return peer;
  const text = `${seed} is creating a cluster at the same time`;
  // One of the two gives up, and the other tries again.
  throw peer.address < local.address ? refusal(text) : new RaftError('ERR_BOOTSTRAP', text);
}

/** What one of a seed's addresses answered. */
interface Answer {
  readonly address: ServerAddress;
  readonly peer: Identity | Error;
}

/**
 * Throws if a server is down, because it may have data. A server can have an IPv4 and an IPv6
 * address and listen on one, so it is enough if the larger family has answered.
 */
function assertAllAnswered(answers: readonly Answer[]): void {
  const failure = answers.map(({ peer }) => peer).find(isError);
  if (failure === undefined) return;
  for (const isIPv6 of [false, true]) {
    const family = answers.filter(({ address }) => address.startsWith('[') === isIPv6);
    if (2 * family.length >= answers.length && !family.some(({ peer }) => isError(peer))) return;
  }
  throw failure;
}

function cannotTell(seed: ServerAddress, problem: string): RaftError {
  const text = `cannot tell whether every server behind ${seed} is empty: it ${problem}`;
  return new RaftError('ERR_INVALID_ADDRESS', `${text}. List the addresses that they advertise`);
}

/** Returns the servers that a seed stands for. Throws unless each confirms that it is empty. */
async function assertEmpty(local: LocalServer, seed: ServerAddress, signal: AbortSignal) {
  const first = await askIfEmpty(local, seed, signal);
  if (!isError(first) && first.address === seed) return [first];
  // Never trust cached addresses: they may lack the servers that have the data.
  const lookUp = (peer: LeaderInfo) =>
    resolve(local, peer, { isFresh: true, signal }).catch((error: unknown) => {
      throw isError(first) ? first : unconfirmed(seed, error);
    });
  const all = await lookUp({ id: '', address: seed });
  if (all.length > MAX_ADDRESSES) throw cannotTell(seed, `has ${all.length} addresses`);
  const answers: Answer[] = await allOf(
    all.map(async ({ address, target }) => ({
      address,
      peer: all.length === 1 ? first : await askIfEmpty(local, target, signal),
    })),
  );
  assertAllAnswered(answers);
  // A load balancer picks one of its servers, whose own address is not the one that was dialed.
  const peers = answers.flatMap(({ peer }) => (isError(peer) ? [] : peer));
  const others = peers.filter((peer) => !isSelf(local, peer));
  // If the others show that the name lists servers, skip this one: its own name may mean loopback.
  const assertDirect = async (peer: Identity) => {
    const own = new Set((await lookUp(peer)).map(({ address }) => address));
    const isThere = (one: Answer) => !isError(one.peer) && one.peer.id === peer.id;
    if (answers.some((one) => own.has(one.address) && isThere(one))) return;
    throw cannotTell(seed, `leads to ${peer.id} at ${peer.address}, as a load balancer would`);
  };
  if (peers.length === 0) throw unconfirmed(seed, new Error('it has no usable address'));
  await allOf((others.length > 0 ? others : peers).map(assertDirect));
  return others;
}

/**
 * See `ClusterMember.init`.
 *
 * @param checked receives the other servers that were found to be empty
 */
export function init(
  local: LocalServer,
  given: Seeds,
  timeout: Timeout,
  checked?: (servers: readonly LeaderInfo[]) => void,
): Future<void> {
  const { raft, id, address } = local;
  const seeds = readSeedNames(local, given, (all) => assertHasSeeds(local, all));
  return keepTrying(local, {
    timeout,
    failure: 'no cluster was created',
    waiting: 'waiting to create the cluster',
    finalCodes: ['ERR_CANT_BOOTSTRAP', 'ERR_INVALID_CONFIGURATION'],
    async attempt(ended) {
      assertNoEntries(local);
      // Each server raises its flag before it asks, so at least one of two sees the other's.
      local.initializing += 1;
      try {
        const names = await seeds(ended);
        const empty = await allOf(names.map((seed) => assertEmpty(local, seed, ended)));
        ended.throwIfAborted();
        checked?.(empty.flat().map((peer) => ({ id: peer.id, address: peer.address })));
        await raft.bootstrapCluster({ servers: [{ id, address }] });
      } finally {
        local.initializing -= 1;
      }
    },
  });
}

/** Serves `quorate init`, with the seeds of the oldest `join` that still waits and wants a vote. */
export function initHandler(local: LocalServer): Handler {
  return createHandler(INIT, async (_, caller) => {
    local.logger.info({ caller: caller.name }, 'admin request: create the cluster');
    assertNoEntries(local);
    const [joining, seeds] = [...local.joins].find(([, given]) => given !== null) ?? [];
    if (!joining || !seeds) {
      const text = `${local.id} is not waiting in join() as a voter, so it has no seeds to check`;
      throw new RaftError('ERR_SERVER_NOT_READY', text);
    }
    let checked: readonly LeaderInfo[] = [];
    await init(local, seeds, INIT_TIMEOUT_MS, (servers) => {
      checked = servers;
    });
    // The operator's next command expects a leader. The join ends once this server leads.
    await resolvesWithin(local.clock, LEADER_TIMEOUT_MS, joining.error());
    return checked;
  });
}
