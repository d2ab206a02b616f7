import { expect, it } from 'vitest';
import {
  defaultConfig,
  loadOrCreateServerID,
  newRaft,
  RaftState,
  seededRandom,
  silentLogger,
} from '../../index.ts';
import { newInmemSnapshotStore } from '../../snapshot/index.ts';
import { newInmemStore } from '../../store/index.ts';
import { MockFSM, newVirtualClock } from '../../testing/index.ts';
import { type InmemTransport, newInmemTransport } from '../../transport/index.ts';
import { DISASTER_RECOVERY, runbookCommands } from './runbook-commands.ts';

const SETTLE_MS = 15_000;

/**
 * Replaces `b` with `d` while `b` is down, brings `b` back, and commits write 2 without it. Then
 * replaces the disk of `c`, and sends write 3 to every leader. Returns the writes on each leader.
 */
async function replaceDisk({ reusesID }: { reusesID: boolean }) {
  const clock = newVirtualClock();
  const random = seededRandom(1);
  const transports = new Map<string, InmemTransport>();

  async function start(address: string, store = newInmemStore(), fixedID?: string) {
    const [, transport] = newInmemTransport(address, { clock });
    transports.set(address, transport);
    for (const [peerAddress, peer] of transports) {
      transport.connect(peerAddress, peer);
      peer.connect(address, transport);
    }
    const id = fixedID ?? (await loadOrCreateServerID(store, address));
    const config = { ...defaultConfig(), localID: id, logger: silentLogger, clock, random };
    const fsm = new MockFSM();
    const raft = await newRaft(config, fsm, store, store, newInmemSnapshotStore(), transport);
    return { id, address, store, fsm, raft };
  }

  const [a, b, c, d] = [await start('a'), await start('b'), await start('c'), await start('d')];
  await a.raft.bootstrapCluster({ servers: [{ id: a.id, address: 'a' }] });
  await clock.sleep(SETTLE_MS);
  await a.raft.addVoter(b.id, 'b');
  await a.raft.addVoter(c.id, 'c');
  await a.raft.apply(Uint8Array.of(1));
  await clock.sleep(SETTLE_MS);

  await b.raft.shutdown();
  await a.raft.removeServer(b.id);
  await a.raft.addVoter(d.id, 'd');
  await clock.sleep(SETTLE_MS);
  const former = await start('b', b.store);
  await a.raft.apply(Uint8Array.of(2));

  await c.raft.shutdown();
  await a.raft.removeServer(c.id);
  await clock.sleep(SETTLE_MS);
  const replacement = await start('c', newInmemStore(), reusesID ? c.id : undefined);
  await clock.sleep(SETTLE_MS);
  const isAdded = !(await a.raft.addVoter(replacement.id, 'c').error());

  const nodes = [a, former, replacement, d];
  const writesByLeader: Record<string, number[]> = {};
  for (const { address, fsm, raft } of nodes) {
    if (raft.state() !== RaftState.Leader) continue;
    await raft.apply(Uint8Array.of(3));
    writesByLeader[address] = fsm.logs().flatMap((data) => [...data]);
  }
  await Promise.all(nodes.map(({ raft }) => raft.shutdown({ transferLeadership: false })));
  return { isAdded, writesByLeader };
}

it('keeps a former member from leading when the lost-disk runbook is followed', async () => {
  const changes = runbookCommands(DISASTER_RECOVERY, 'A disk is lost').filter(
    ([subcommand]) => subcommand === 'members',
  );
  expect(changes.map(([, action]) => action)).toEqual(['remove', 'add']);
  const [removedID, addedID] = changes.map(([, , , id]) => id);
  expect(await replaceDisk({ reusesID: addedID === removedID })).toEqual({
    isAdded: true,
    writesByLeader: { a: [1, 2, 3] },
  });
});

it('keeps a former member from leading even if the old ID is reused', async () => {
  expect(await replaceDisk({ reusesID: true })).toEqual({
    isAdded: true,
    writesByLeader: { a: [1, 2, 3] },
  });
});
