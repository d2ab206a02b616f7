import { expect, it, onTestFinished } from 'vitest';
import { ListFSM } from '../../../dev/fixtures/runtime.ts';
import {
  bootstrapCluster,
  defaultConfig,
  errors,
  hasExistingState,
  newRaft,
  recoverCluster,
  ServerSuffrage,
  silentLogger,
} from '../../../index.ts';
import { newInmemSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { newInmemTransport } from '../../../transport/index.ts';

const config = { ...defaultConfig(), localID: 'a', logger: silentLogger };
const members = (more: object) => ({
  servers: [
    { id: 'a', address: 'a' },
    { id: 'b', address: 'b', ...more },
  ],
});

function open() {
  const store = newInmemStore();
  return [store, store, newInmemSnapshotStore(), newInmemTransport('a')[1]] as const;
}

it.each([{ nonVoter: true }, { non_voter: true }, { Suffrage: 1 }, { isVoter: false }])(
  'does not make a voter of a server with %j',
  async (more) => {
    const refusal = {
      code: 'ERR_INVALID_CONFIGURATION',
      message: `server "b" has the key "${Object.keys(more)}", did you mean suffrage: ServerSuffrage.Nonvoter?`,
    };
    const parts = open();
    await expect(bootstrapCluster(config, ...parts, members(more))).rejects.toMatchObject(refusal);
    expect(await hasExistingState(parts[0], parts[1], parts[2])).toBe(false);
    const raft = await newRaft(config, new ListFSM(), ...parts);
    onTestFinished(() => raft.shutdown());
    await expect(raft.bootstrapCluster(members(more))).rejects.toMatchObject(refusal);
  },
);

it('does not make a voter of a server with nonVoter in a recovery', async () => {
  const parts = open();
  await bootstrapCluster(config, ...parts, members({}));
  await expect(
    recoverCluster(config, new ListFSM(), ...parts, members({ nonVoter: true })),
  ).rejects.toThrow('has the key "nonVoter"');
});

it.each([
  { nonVoter: false },
  { nonVoter: undefined },
  { voter: true, http: 'b:80', role: 'leader' },
  { nonVoter: true, suffrage: ServerSuffrage.Nonvoter },
])('accepts a server with %j', async (more) => {
  await expect(bootstrapCluster(config, ...open(), members(more))).resolves.toBeUndefined();
});

it('still reports an existing cluster to a program that bootstraps at every start', async () => {
  const parts = open();
  await bootstrapCluster(config, ...parts, members({}));
  const again = members({ nonVoter: true });
  await expect(bootstrapCluster(config, ...parts, again)).rejects.toThrow(errors.ErrCantBootstrap);
  const raft = await newRaft(config, new ListFSM(), ...parts);
  onTestFinished(() => raft.shutdown());
  await expect(raft.bootstrapCluster(again)).rejects.toThrow(errors.ErrCantBootstrap);
});
