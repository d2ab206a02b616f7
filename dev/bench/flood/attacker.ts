// A client without a valid certificate. It floods one port from its own loopback address.
import net from 'node:net';
import tls from 'node:tls';
import { splitHostPort } from '../../../transport/stream/socket-address.ts';
import { slowChain } from '../../fixtures/transport/rsa-chains.ts';
import { type Attack, serve } from './messages.ts';

const LOCAL_ADDRESS = '127.0.0.2';
const CONCURRENT_HANDSHAKES = 32;
/** Paced, so that the attacker does not take a whole core from the cluster that it measures. */
const SILENT_CONNECTIONS_PER_TICK = 10;
const TICK_MS = 10;

const contexts = {
  'long chain': tls.createSecureContext(slowChain(70)),
  // The longest that stays within the byte limit with a post-quantum key share.
  'slow chain': tls.createSecureContext(slowChain(7)),
  'no certificate': tls.createSecureContext(),
};

const sockets = new Set<net.Socket>();
let connections = 0;
let timer: NodeJS.Timeout | undefined;

function connect(attack: Attack, target: string): void {
  const options = { ...splitHostPort(target), localAddress: LOCAL_ADDRESS };
  const socket =
    attack === 'silent connections'
      ? net.connect(options)
      : tls.connect({ ...options, secureContext: contexts[attack], rejectUnauthorized: false });
  sockets.add(socket);
  socket.once('connect', () => {
    connections += 1;
  });
  socket.on('error', () => {}).on('close', () => sockets.delete(socket));
  socket.resume();
}

serve(async (request) => {
  if (request.kind !== 'attack') return { connections };
  clearInterval(timer);
  for (const socket of sockets) socket.destroy();
  connections = 0;
  const { attack, target } = request;
  timer = setInterval(() => {
    const count =
      attack === 'silent connections'
        ? Math.min(SILENT_CONNECTIONS_PER_TICK, 900 - sockets.size)
        : CONCURRENT_HANDSHAKES - sockets.size;
    for (let i = 0; i < count; i += 1) connect(attack, target);
  }, TICK_MS);
  return {};
});
