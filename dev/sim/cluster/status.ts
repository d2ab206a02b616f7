import { diagnoseCluster } from '../../../addons/admin/diagnosis/diagnose.ts';
import type { Diagnosis } from '../../../addons/admin/diagnosis/diagnosis-types.ts';
import { Connection } from '../../../addons/cli/connection.ts';
import { collectHealth } from '../../../addons/cli/survey.ts';
import { seededRandom } from '../../../internal/random.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import { SimStreamLayer } from '../../../testing/sim/network/sim-stream-layer.ts';
import { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { World } from '../../../testing/sim/world/world.ts';
import type { StreamLayer } from '../../../transport/index.ts';
import { resolveAlias } from './aliases.ts';

/** The operator's own machine. */
export const OPERATOR_ADDRESS = 'sim:operator';

/** Matches the advice to run a server at a former address. Captures its ID and that address. */
export const START_AT = /start (\S+) at ([\w:-]+)/;

/** A process of the CLI. */
export interface CLI {
  readonly process: SimProcess;
  readonly stream: StreamLayer;
  readonly connection: Connection;
}

/** Runs a subcommand in its own process on the machine at `from`. The caller must advance time. */
export async function runCLI<T>(
  { scheduler, network }: World,
  from: ServerAddress,
  command: (cli: CLI) => Promise<T>,
): Promise<T> {
  const process = new SimProcess(scheduler, 'command');
  const port = new SimStreamLayer(network, process, from, seededRandom(1), true);
  const stream: StreamLayer = {
    accept: () => port.accept(),
    addr: () => from,
    dial: (target, ...rest) => port.dial(resolveAlias(target), ...rest),
    close: () => port.close(),
  };
  const connection = new Connection(stream, process, 'check that this is the Raft port', false);
  await process.sleep(0);
  try {
    return await command({ process, stream, connection });
  } finally {
    await connection.close();
    process.kill();
  }
}

/** `quorate status`. */
export function diagnose(
  world: World,
  address: ServerAddress,
  from = OPERATOR_ADDRESS,
): Promise<Diagnosis> {
  return runCLI(world, from, async ({ connection }) =>
    diagnoseCluster(await collectHealth(connection, address)),
  );
}
