/** Starts three replicas and kills the leader under write load: `npm run demo:replica`. */
import { Load } from '../demo/load.ts';
import {
  formatNumber,
  printLine,
  readCities,
  runDemo,
  secondsSince,
  verifyRecords,
  writeAll,
} from '../demo/run.ts';
import { NAMES, retry, type Servers } from '../demo/servers.ts';
import { ReplicaServers } from './demo-servers.ts';

/** Records per request. */
const BATCH_SIZE = 100;

async function start(servers: ReplicaServers): Promise<void> {
  printLine('Starting a key-value store on node1, node2 and node3, each in its own process');
  const startMs = performance.now();
  await servers.create();
  const leader = await servers.leader('node1');
  printLine(`  ready after ${secondsSince(startMs)} s; ${leader} is the leader`);
}

async function killLeader(servers: Servers, load: Load): Promise<void> {
  await load.reached(0.5);
  const victim = await servers.leader('node1');
  const survivor = victim === 'node1' ? 'node2' : 'node1';
  await servers.kill(victim);
  const killedMs = performance.now();
  printLine(`  ${formatNumber(load.written)} written: killed the leader (${victim}) with SIGKILL`);
  // This write waits for a new leader.
  await retry(() => servers.write(survivor, load.records.slice(0, 1)));
  const next = await servers.leader(survivor);
  printLine(`  ${next} is the new leader; writes resumed after ${secondsSince(killedMs)} s`);

  await load.reached(0.75);
  printLine(`  ${formatNumber(load.written)} written: restarting ${victim}`);
  const startMs = performance.now();
  await servers.start(victim);
  printLine(`  ${victim} caught up in ${secondsSince(startMs)} s`);
}

async function steps(servers: ReplicaServers): Promise<void> {
  const records = readCities();
  await start(servers);
  printLine(
    `Writing ${formatNumber(records.length)} records (world cities) through all three servers`,
  );
  const load = new Load(servers, records, BATCH_SIZE);
  const writing = writeAll(load).then((summary) => printLine(`  ${summary}`));
  await Promise.all([writing, killLeader(servers, load)]);
  printLine('Reading everything back from each server');
  for (const name of NAMES) printLine(`  ${await verifyRecords(servers, name, records)}`);
  printLine('PASS: the leader was killed and no records were lost.');
}

await runDemo('demo:replica', (port, directory) => new ReplicaServers(port, directory), steps);
