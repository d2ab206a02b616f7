// A pino transport runs in yet another thread, and can lose its last lines unless you flush it.
// Await closeLogger() at the end of the FSM's close().
import { once } from 'node:events';
import pino from 'pino';

const transport = pino.transport({ target: 'pino/file', options: { destination: 'fsm.log' } });
export const logger = pino(transport);

export async function closeLogger() {
  const closed = once(transport, 'close');
  transport.end(); // flushes the buffered lines
  await closed;
}
