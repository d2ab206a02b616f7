import type { Random } from '../../../internal/random.ts';
import type { ProcessCluster } from '../cluster/process-cluster.ts';
import { waitFor } from '../cluster/wait.ts';
import { check } from '../command-line.ts';
import type { PeerClients } from './clients.ts';

/** The environment that a fault is injected into. */
export interface FaultContext {
  readonly cluster: ProcessCluster;
  readonly clients: PeerClients;
  readonly random: Random;
  /** Adds a line to the report. */
  note(text: string): void;
}

/** The subset of the context that is also available in replica tests. */
export type ProcessContext = Pick<FaultContext, 'cluster' | 'random'>;

/** Injects a fault and heals it before returning. Some faults pick their own victims. */
export type ProcessFault = (context: FaultContext, victim: string) => Promise<void>;

/** How long a fault lasts: longer than an election takes. */
export const OUTAGE_MS = 2500;

export function shuffled<T>(items: readonly T[], random: Random): T[] {
  const keyed = items.map((item) => ({ item, at: random.next() }));
  return keyed.sort((a, b) => a.at - b.at).map(({ item }) => item);
}

export function pickNodes({ cluster, random }: FaultContext, count: number): string[] {
  return shuffled(cluster.running(), random).slice(0, count);
}

export async function pickVictim(context: FaultContext): Promise<string> {
  const leader = context.random.next() < 0.6 ? await context.cluster.currentLeader() : undefined;
  return leader ?? pickNodes(context, 1)[0] ?? 'n1';
}

/** Picks a quorate (non-Go) node, favoring the leader. */
export async function pickQuorateNode(context: FaultContext): Promise<string> {
  const isQuorate = (id: string) => context.cluster.node(id).spec.kind === 'ts';
  const chosen = await pickVictim(context);
  if (isQuorate(chosen)) return chosen;
  return shuffled(context.cluster.running().filter(isQuorate), context.random)[0] ?? chosen;
}

export async function removeMember(cluster: ProcessCluster, id: string): Promise<void> {
  await waitFor(`${id} to be removed`, async () => {
    const leader = await cluster.leader();
    const { servers } = await cluster.request(leader, 'configuration');
    if (!JSON.stringify(servers).includes(`"${id}"`)) return true;
    await cluster.request(leader, 'removeServer', { server: id });
    return false;
  });
}

export async function addMember(cluster: ProcessCluster, id: string): Promise<void> {
  await cluster.requestLeader('addVoter', { server: id, address: cluster.node(id).address });
}

/** Replaces a member: removes the server, and adds it again with an empty disk. */
export async function replaceMember({ cluster }: FaultContext, id: string): Promise<void> {
  await cluster.stop(id);
  await removeMember(cluster, id);
  cluster.replace(id, cluster.node(id).spec.kind);
  await cluster.start(id);
  await addMember(cluster, id);
}

/** Kills a node if it is running, then restarts it. */
export async function restart(
  { cluster }: Pick<FaultContext, 'cluster'>,
  id: string,
): Promise<void> {
  await cluster.stop(id);
  await cluster.start(id);
}

/** Sends SIGTERM. @throws Error unless the node exits with code 0 */
export async function terminate(cluster: ProcessCluster, id: string): Promise<void> {
  const peer = cluster.peer(id);
  const code = await cluster.stop(id, 'SIGTERM');
  check(code === 0, `expected ${id} to exit with code 0, got ${code}: ${peer.log}`);
}
