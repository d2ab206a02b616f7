/** Turns the HTTP addresses in `--join` into the Raft addresses that `quorate/cluster` needs. */
import { once } from 'node:events';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Status } from './service.ts';

const LOOKUP_TIMEOUT_MS = 2000;

async function fetchStatus(peer: string): Promise<Status> {
  // Use a new connection, because an old one may lead to the previous owner of a name.
  const options = { agent: false, signal: AbortSignal.timeout(LOOKUP_TIMEOUT_MS) };
  try {
    const request = get(`http://${peer}/status`, options).on('error', () => {});
    const [response] = await once(request, 'response');
    const body = await text(response);
    const status = response.statusCode === 200 ? JSON.parse(body) : null;
    if (typeof status?.raftAddress !== 'string') throw new Error(body.slice(0, 200));
    return status;
  } catch (error) {
    throw new Error(`${peer}: ${Object(error).message || Object(error).code}`);
  }
}

/** Returns the Raft addresses of the peers that respond. Throws if none does. */
export async function findSeeds(peers: readonly string[]): Promise<string[]> {
  const replies = await Promise.allSettled(peers.map(fetchStatus));
  const seeds = replies.flatMap((reply) => ('value' in reply ? reply.value.raftAddress : []));
  if (seeds.length > 0) return seeds;
  throw new Error(replies.map((reply) => Object(reply).reason.message).join('; '));
}

/** Returns every peer's Raft address, or throws unless all are empty. One that is down may not be. */
export async function findEmptySeeds(peers: readonly string[]): Promise<string[]> {
  const statuses = await Promise.all(peers.map(fetchStatus)).catch((error) => {
    const remedy = 'Start the other servers in --join first';
    throw new Error(`cannot confirm that no cluster exists (${error.message}). ${remedy}`);
  });
  const member = peers.find((_, at) => statuses[at]?.lastIndex !== 0);
  if (member === undefined) return statuses.map(({ raftAddress }) => raftAddress);
  const remedy = 'Skip init: this server joins that cluster when it runs';
  throw new Error(`${member} already belongs to a cluster. ${remedy}`);
}
