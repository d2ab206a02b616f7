import { once } from 'node:events';
import net from 'node:net';
import { waitFor } from '../cluster/wait.ts';
import type { ProcessFault } from './fault-context.ts';
import { InvariantError } from './invariants.ts';

/** Exceeds a node's connection limit. */
const FLOOD_CONNECTIONS = 600;
const MAX_CONNECTIONS = 512;
const TRICKLE_INTERVAL_MS = 1000;
/** Node.js accepts one connection per event loop turn, so a busy leader needs several seconds. */
const ACCEPT_TIMEOUT_MS = 60_000;
/** The first bytes of a 16 MiB request that is never completed. */
const PARTIAL_MESSAGE = Uint8Array.of(0, 0x81, 0xa1, 0x78, 0xc6, 1, 0, 0, 0, 1, 2, 3);

/** Opens many connections to a Raft port and sends a partial message on each. */
async function flood(address: string): Promise<Set<net.Socket>> {
  const open = new Set<net.Socket>();
  const [host, port] = address.split(':');
  for (let i = 0; i < FLOOD_CONNECTIONS; i += 1) {
    const socket = net.connect({ host, port: Number(port) });
    open.add(socket);
    socket.on('error', () => {}).on('close', () => open.delete(socket));
    await Promise.race([once(socket, 'connect'), once(socket, 'close')]).catch(() => {});
    socket.resume().write(PARTIAL_MESSAGE);
  }
  return open;
}

/**
 * Checks that nodes keep serving, and cap their connections, while untrusted clients flood them.
 */
export const connectionFlood: ProcessFault = async ({ cluster, clients }) => {
  const quorateNodes = cluster.running().filter((id) => cluster.node(id).spec.kind === 'ts');
  const floods = await Promise.all(quorateNodes.map((id) => flood(cluster.node(id).address)));
  const sockets = () => floods.flatMap((open) => [...open]);
  const mostOpen = () => Math.max(0, ...floods.map(({ size }) => size));
  // The messages keep growing, so that only the limit, and not the stall timeout, can close them.
  const trickle = setInterval(() => {
    for (const socket of sockets()) socket.write(Uint8Array.of(0));
  }, TRICKLE_INTERVAL_MS);
  try {
    await clients.waitForProgress(100);
    // A connection in the kernel's backlog looks open too, until the node accepts or closes it.
    const isCapped = async () => mostOpen() <= MAX_CONNECTIONS;
    await waitFor('the nodes to close connections', isCapped, ACCEPT_TIMEOUT_MS).catch(() => {
      const text = `expected at most ${MAX_CONNECTIONS} untrusted connections per node`;
      throw new InvariantError('bounded-connections', `${text}, got ${mostOpen()}`);
    });
  } finally {
    clearInterval(trickle);
    for (const socket of sockets()) socket.destroy();
  }
};
