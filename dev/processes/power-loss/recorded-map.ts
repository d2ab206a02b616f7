/**
 * A `durableMap` replica that runs under strace and prints "ACK ..." after applying writes. Roles:
 * - `leading-map`: the only replica.
 * - `following-map`: follows an in-process leader, and is repeatedly stopped until it needs a
 *   snapshot.
 * - `unsynced-map`: a leader whose map has a no-op `sync()`, which the checks must detect.
 */
import { writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { replicatedMap, startReplica } from '../../../addons/replica/index.ts';
import { DurableMapMachine } from '../../../addons/replica/map/disk/durable-map-machine.ts';
import { silentLogger } from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { freeAddress } from '../cluster/ports.ts';
import type { Acknowledgment } from './acknowledged.ts';
import { CONFIG, NO_LIMIT_MS, startMap } from './check-map.ts';
import { commandsOf } from './map-writes.ts';

const [role = '', directory = ''] = process.argv.slice(2);
const STARTS = 3;
const ROUNDS = 6;

type Writer = Pick<Awaited<ReturnType<typeof startMap>>['replica'], 'apply'>;
let count = 0;

async function write(replica: Writer, writes: number): Promise<void> {
  const commands = Array.from({ length: writes }, (_, at) => commandsOf(count + 1 + at)).flat();
  count += writes;
  await Promise.all(commands.map((command) => replica.apply(command, NO_LIMIT_MS)));
}

function acknowledge(): void {
  const ack: Acknowledgment = { kind: 'writes', count };
  writeSync(1, `ACK ${JSON.stringify(ack)}\n`);
}

async function startLeader() {
  const store = Object.assign(newInmemStore(), { snapshots: newInmemSnapshotStore() });
  const peers = { peer: await freeAddress() };
  const machine = replicatedMap<string, string>();
  const options = {
    cluster: 'test',
    id: 'peer',
    peers,
    store,
    machine,
    logger: silentLogger,
    config: CONFIG,
  };
  const replica = await startReplica(options);
  await replica.init(NO_LIMIT_MS);
  return { replica, address: peers.peer, store };
}

/** Loops because the leader retains entries for a follower that it heard from recently. */
async function compactPastFollower({ replica, store }: Awaited<ReturnType<typeof startLeader>>) {
  const nextNeeded = store.lastIndex() + 1;
  while (store.firstIndex() <= nextNeeded) {
    await write(replica, 8);
    await replica.raft?.snapshot();
    await sleep(CONFIG.electionTimeout);
  }
}

if (role === 'unsynced-map') DurableMapMachine.prototype.sync = async () => {};
const leader = role === 'following-map' ? await startLeader() : null;
const address = await freeAddress();
for (let start = 1; start <= STARTS; start += 1) {
  if (leader !== null) await compactPastFollower(leader);
  const { replica, logged } = await startMap(directory, address, leader?.address);
  if (leader === null && start === 1) await replica.init(NO_LIMIT_MS);
  await replica.sync(NO_LIMIT_MS);
  if (leader !== null && !logged.includes('Installed remote snapshot')) {
    throw new Error(`expected a snapshot after start ${start}, got none`);
  }
  let checkpoint: PromiseLike<void> | undefined;
  for (let round = 1; round <= ROUNDS; round += 1) {
    await write(replica, 1 + (round % 3));
    acknowledge();
    await checkpoint;
    // The next writes are applied while this checkpoint syncs.
    if (round % 3 === 1) checkpoint = replica.raft?.snapshot();
  }
  await replica.close();
}
await leader?.replica.close();
