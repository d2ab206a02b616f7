import { expect, it } from 'vitest';
import { addressOf, voters } from '../../../dev/fixtures/core.ts';
import { ManualClock } from '../../../dev/fixtures/transport/manual-clock.ts';
import { waitFor } from '../../../dev/processes/cluster/wait.ts';
import { defaultConfig, type FSM, newRaft, RaftState, silentLogger } from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { newInmemTransport } from '../../../transport/index.ts';

it('takes requested snapshots with an open sink although the clock does not advance', async () => {
  const clock = new ManualClock();
  const fsm: FSM = {
    apply: () => null,
    snapshot: () => ({ persist: (sink) => sink.write(Uint8Array.of(1)), release() {} }),
    restore() {},
  };
  const config = { ...defaultConfig(), localID: 'a', logger: silentLogger, clock };
  const configuration = voters('a');
  const [, transport] = newInmemTransport(addressOf('a'));
  const [store, snaps] = [newInmemStore(), newInmemSnapshotStore()];
  await using raft = await newRaft(config, fsm, store, store, snaps, transport);
  await raft.bootstrapCluster(configuration);
  await waitFor('a leader', () => {
    clock.advance(500);
    return raft.state() === RaftState.Leader;
  });
  for (let round = 0; round < 3; round += 1) {
    await raft.apply(Uint8Array.of(round));
    await raft.snapshot();
  }
  expect((await snaps.list())[0]?.index).toBe(raft.lastIndex());
});
