import { readFile } from 'node:fs/promises';
import { silentLogger } from '../internal/log/logger.ts';
import { RaftError } from '../internal/raft-error.ts';
import { systemClock } from '../internal/time/clock.ts';
import type { Server } from '../raft/configuration.ts';
import { asError } from '../raft/errors.ts';
import type { NodeStatus } from '../raft/node-status.ts';
import { PROTOCOL_HEADER } from '../transport/requests/frames.ts';
import { RequestClient } from '../transport/requests/request-client.ts';
import { decodeStatus, STATUS_KIND } from '../transport/requests/status.ts';
import { newMux } from '../transport/stream/mux.ts';
import type { StreamLayer } from '../transport/stream/stream-layer.ts';
import { newTCPStreamLayer } from '../transport/stream/tcp-stream-layer.ts';
import { newTLSStreamLayer } from '../transport/stream/tls-stream-layer.ts';
import { NotUnderstood } from './recovery-checks.ts';

/** The limit for connecting and answering together. */
const ANSWER_LIMIT_MS = 2000;
/** A stream layer always listens. Nothing is accepted there. */
const UNUSED_PORT = '127.0.0.1:0';

/** The system's errors for an address at which nothing runs. */
const NOBODY_THERE =
  /ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|connection refused|i\/o timeout/;

/** The flags that say how servers are reached, for `parseArgs`. */
export const CONNECTION_FLAGS = {
  'tls-ca': { type: 'string' },
  'tls-cert': { type: 'string' },
  'tls-key': { type: 'string' },
  'tls-server-name': { type: 'string' },
} as const;

/** The values of {@link CONNECTION_FLAGS}. */
export type ConnectionFlags = { readonly [Flag in keyof typeof CONNECTION_FLAGS]?: string };

/** Text of a server without the characters that move the cursor or change a terminal. */
export function printable(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, '');
}

async function openLayer(flags: ConnectionFlags): Promise<StreamLayer> {
  const { 'tls-ca': ca, 'tls-cert': cert, 'tls-key': key, 'tls-server-name': serverName } = flags;
  if ((ca ?? cert ?? key ?? serverName) === undefined) return newTCPStreamLayer(UNUSED_PORT, null);
  if (ca === undefined || cert === undefined || key === undefined) {
    const text = 'expected --tls-ca, --tls-cert and --tls-key together, got only some of them';
    throw new RaftError('ERR_INVALID_ARGUMENT', text);
  }
  return newTLSStreamLayer(UNUSED_PORT, null, {
    ca: await readFile(ca),
    cert: await readFile(cert),
    key: await readFile(key),
    logger: silentLogger,
    ...(serverName !== undefined && { serverName }),
  });
}

/** Asks all members at once. The status is an error if a member is silent, or another answers. */
export async function askStatus(
  members: readonly Server[],
  flags: ConnectionFlags,
): Promise<{ member: Server; status: NodeStatus | Error }[]> {
  const layer = newMux(await openLayer(flags)).layer(PROTOCOL_HEADER);
  const client = new RequestClient({ layer, clock: systemClock });
  let isLate = false;
  const limit = systemClock.setTimer(ANSWER_LIMIT_MS, () => {
    isLate = true;
    void client.close();
  });
  const ask = async ({ id, address }: Server): Promise<NodeStatus | Error> => {
    try {
      const status = decodeStatus(await client.call(address, STATUS_KIND, null, ANSWER_LIMIT_MS));
      const isMember = members.some((member) => member.id === status.id);
      return isMember ? status : new Error(`expected ${id}, but ${status.id} answers there`);
    } catch (error) {
      if (isLate) return new Error(`no answer within ${ANSWER_LIMIT_MS} ms`);
      const { message } = asError(error);
      return NOBODY_THERE.test(message) ? new Error(message) : new NotUnderstood(message);
    }
  };
  try {
    return await Promise.all(
      members.map(async (member) => ({ member, status: await ask(member) })),
    );
  } finally {
    limit.cancel();
    await client.close();
    await layer.close();
  }
}
