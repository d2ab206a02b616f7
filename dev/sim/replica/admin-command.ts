import { AdminClient, dialerOver } from '../../../addons/admin/requests/admin-client.ts';
import { decodeBody, encodeBody } from '../../../addons/admin/requests/bodies.ts';
import type { SendAdminRequest } from '../../../addons/admin/reset/allow-reset.ts';
import type { Random } from '../../../internal/random.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import { asError } from '../../../raft/errors.ts';
import type { SimNetwork } from '../../../testing/sim/network/network.ts';
import { SimStreamLayer } from '../../../testing/sim/network/sim-stream-layer.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';

/** Starts a subcommand in its own process at `from`. The caller must advance time. Never rejects. */
export function startAdminCommand<T>(
  network: SimNetwork,
  from: ServerAddress,
  random: Random,
  command: (call: SendAdminRequest) => Promise<T>,
): Promise<T | Error> {
  const process = new SimProcess(network.scheduler, 'command');
  const layer = new SimStreamLayer(network, process, from, random);
  const client = new AdminClient(dialerOver(layer), process, '');
  const call: SendAdminRequest = async (
    address,
    { kind, name, readResult },
    payload,
    timeoutMs,
  ) => {
    const body = await client.call(address, { kind, body: encodeBody(payload), timeoutMs });
    return decodeBody(name, body, readResult);
  };
  return process.sleep(0).then(async () => {
    const result = await command(call).catch(asError);
    await client.close();
    process.kill();
    return result;
  });
}
