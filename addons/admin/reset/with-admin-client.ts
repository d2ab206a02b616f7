import type { Clock } from '../../../internal/time/clock.ts';
import type { StreamLayer } from '../../../transport/index.ts';
import { AdminClient, dialerOver } from '../requests/admin-client.ts';
import { decodeBody, encodeBody } from '../requests/bodies.ts';
import { tokenFromEnv } from '../requests/token.ts';
import type { SendAdminRequest } from './allow-reset.ts';

/** Calls `use` with a function that sends admin requests over `layer`. The layer is left open. */
export async function withAdminClient<T>(
  layer: Pick<StreamLayer, 'dial'>,
  clock: Clock,
  use: (ask: SendAdminRequest) => Promise<T>,
): Promise<T> {
  const client = new AdminClient(dialerOver(layer), clock, tokenFromEnv());
  try {
    return await use(async (address, { kind, name, readResult }, params, timeoutMs) => {
      const body = await client.call(address, { kind, body: encodeBody(params), timeoutMs });
      return decodeBody(name, body, readResult);
    });
  } finally {
    await client.close();
  }
}
