/**
 * The contents of the release fixtures. Only add to this file: old fixtures are never rewritten.
 */

import { startReplica } from 'quorate/replica';
import { newInmemTransport } from 'quorate/transport';
import { silentLogger } from '../../../internal/log/logger.ts';
import { GENEROUS_MS } from '../../fixtures/real-world.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import { newMachines, type Settings, startRaftNode } from '../service/service.ts';

/** The journal entries. A snapshot is taken between the two. */
export const LINES = ['in the snapshot', 'in the log'] as const;

/** A value with every type that can be stored. */
export const VALUE = {
  texts: ['', 'größe 😀'],
  numbers: [0, -1, 1.5, 2 ** 40, -0],
  big: 2n ** 60n,
  bytes: Uint8Array.of(0, 255),
  date: new Date(1_700_000_000_123),
  others: [null, undefined, true],
};

/** A key long enough that `durableMap` stores its suffix separately. */
export const LONG_KEY = 'é'.repeat(501);

/** Short timeouts are safe in a single-node cluster. */
const config: Settings = {
  heartbeatTimeout: 20,
  electionTimeout: 20,
  leaderLeaseTimeout: 20,
  logLevel: 'ERROR',
};
/** Nothing needs to listen on this address, because a node never dials itself. */
const baseOptions = { id: 'a', peers: { a: '127.0.0.1:7400' }, config };

/** Starts a Raft node on a data directory and waits until it has applied its log. */
export async function openRaftNode(data: string, store: 'wal' | 'lmdb') {
  const [, transport] = newInmemTransport(baseOptions.peers.a);
  const node = await startRaftNode({ ...baseOptions, data, store, transport });
  await waitFor('a leader', () => node.raft.leader() !== '' || node.raft.fatal !== null);
  await node.raft.barrier(GENEROUS_MS);
  return node;
}

/** Starts a replica on a data directory and waits until it has applied its log. */
export async function openReplica(data: string, { isNew = false } = {}) {
  const { machine, machines } = newMachines(data);
  const options = { ...baseOptions, cluster: 'fixtures', listen: '127.0.0.1:0', data };
  const replica = await startReplica({ ...options, machine, machines, logger: silentLogger });
  if (isNew) await replica.init(GENEROUS_MS);
  await replica.sync(GENEROUS_MS);
  const maps = (['memory', 'disk'] as const).map((name) => ({
    map: machines[name],
    writer: replica.machines[name],
  }));
  return { replica, lines: machine.lines, maps };
}
