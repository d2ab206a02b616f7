import { AdminClient, dialerOver } from '../../../addons/admin/requests/admin-client.ts';
import { decodeBody, encodeBody } from '../../../addons/admin/requests/bodies.ts';
import type { AdminRequest } from '../../../addons/admin/requests/request.ts';
import { seededRandom } from '../../../internal/random.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import { openPort } from '../../../testing/sim/network/sim-stream-layer.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { World } from '../../../testing/sim/world/world.ts';
import { resolveAlias } from './aliases.ts';

/** Sends an admin request from another machine, as the CLI does. */
export async function adminCall<Params, Result>(
  { scheduler, network }: World,
  address: ServerAddress,
  { kind, name, readResult }: AdminRequest<Params, Result>,
  params: Params,
  timeoutMs = 30_000,
): Promise<Result> {
  const process = new SimProcess(scheduler, 'operator');
  const port = { process, address: 'sim:operator', random: seededRandom(1), isSmooth: true };
  const client = new AdminClient(dialerOver(openPort(network, port)), process, '');
  const request = { kind, body: encodeBody(params), timeoutMs };
  const response = await client.call(resolveAlias(address), request).finally(() => client.close());
  return decodeBody(name, response, readResult);
}
