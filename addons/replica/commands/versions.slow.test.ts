import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../../dev/sim/replica/simulated-replicas.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import type { Log } from '../../../raft/ports/log.ts';
import { encodeEntry } from './entry.ts';
import type { StateMachine } from './state-machine.ts';
import { VersionRecord } from './version-record.ts';

/** Records each command with the active version. "only N" is valid only in version N. */
class Journal implements StateMachine {
  readonly version: number;
  lines: string[] = [];
  restoredFrom: number | null = null;

  constructor(version: number) {
    this.version = version;
  }

  parseCommand(value: unknown, version: number): string {
    const text = String(value);
    if (text.startsWith('only') && text !== `only ${version}`) throw new TypeError(`not ${text}`);
    return text;
  }

  apply(command: string, _log: Log, version: number): void {
    this.lines.push(`${command}@${version}`);
  }

  snapshot(version: number): string[] {
    return this.lines.map((line) => `${version}${line}`);
  }

  parseItem(value: unknown, version: number): string {
    return String(value).replace(String(version), '');
  }

  async restore(items: AsyncIterable<string>, version: number): Promise<void> {
    this.lines = [];
    this.restoredFrom = version;
    for await (const line of items) this.lines.push(line);
  }
}

type Member = SimulatedReplica<Journal>;

/** Three replicas, whose code can be replaced one at a time. */
async function startEmptyCluster(firstVersion: number) {
  let code = { version: firstVersion, hasFlags: false };
  const replicas = new SimulatedReplicas({
    seed: 1,
    ids: ['a', 'b', 'c'],
    machine: () => new Journal(code.version),
    machines: () => (code.hasFlags ? { flags: new Journal(1) } : {}),
    config: { snapshotThreshold: 1000, trailingLogs: 0 },
  });
  replicas.start();
  await replicas.allReady();
  const apply = async (replica: Member, command: string, machine = '') => {
    await replicas.call(replica, (node) => node.apply(machine, command, 10_000));
    await replicas.run(100);
  };
  const deploy = async (replica: Member, version: number, hasFlags = false) => {
    replicas.crash(replica);
    code = { version, hasFlags };
    replicas.start([replica]);
    await replicas.until('a start', () => replica.isReady || replica.failure !== null);
    await replicas.run(500);
  };
  const snapshot = (replica: Member) =>
    replicas.call(replica, async (node) => await node.raft?.snapshot());
  const a = replicas.get('a');
  const b = replicas.get('b');
  const c = replicas.get('c');
  return { replicas, a, b, c, apply, deploy, snapshot };
}

/** Like `startEmptyCluster`, but applies one command, after which the version cannot decrease. */
async function startCluster(firstVersion: number) {
  const cluster = await startEmptyCluster(firstVersion);
  await cluster.apply(cluster.a, 'first');
  return cluster;
}

const TOO_OLD = {
  code: 'ERR_MACHINE_VERSION',
  message: expect.stringContaining('version 1 of the main state machine, but version 2 is active'),
};

describe('the active version', () => {
  it('rises when the last voter upgrades, while replayed entries keep their old version', async () => {
    const { replicas, a, b, c, apply, deploy } = await startCluster(3);
    await deploy(a, 4);
    replicas.crash(c);
    await deploy(b, 5);
    await apply(a, 'meanwhile');
    expect(a.replica?.version).toBe(3);
    await deploy(c, 4);
    await apply(b, 'only 4');
    await deploy(a, 4);
    for (const { machine, replica } of [a, b, c]) {
      expect(machine?.lines).toEqual(['first@3', 'meanwhile@3', 'only 4@4']);
      expect(replica?.version).toBe(4);
    }
  });

  it('is unchanged by a rollback, and old code restores a snapshot written by newer code', async () => {
    const { a, b, c, deploy, snapshot } = await startCluster(1);
    await deploy(a, 2);
    await snapshot(a);
    await deploy(a, 1);
    expect(a.machine).toMatchObject({ lines: ['first@1'], restoredFrom: 1 });
    await deploy(b, 2);
    await deploy(c, 2);
    expect([a, b, c].map(({ replica }) => replica?.version)).toEqual([1, 1, 1]);
  });

  it('rises when the last voter with older code is removed', async () => {
    const { replicas, a, b, c, deploy, snapshot } = await startCluster(1);
    await deploy(b, 2);
    await snapshot(a);
    await deploy(a, 2);
    await replicas.call(c, (node) => node.leave(10_000));
    await replicas.run(1000);
    expect([a, b].map(({ replica }) => replica?.version)).toEqual([2, 2]);
  });
});

describe('after a completed rollout', () => {
  it('fails to start a replica with older code', async () => {
    const { a, b, c, deploy } = await startCluster(1);
    for (const replica of [a, b, c]) await deploy(replica, 2);
    await deploy(a, 1);
    expect(a.failure).toMatchObject(TOO_OLD);
    expect(a.newestMachine?.lines).toEqual([]);
  });

  it('does not let a replica with older code join', async () => {
    const { replicas, a, deploy } = await startCluster(2);
    const late = replicas.add('d', [a.address]);
    await deploy(late, 1);
    expect(late.failure).toMatchObject(TOO_OLD);
    expect(a.replica?.status().members).toHaveLength(3);
  });

  it.each(['the log', 'a snapshot'])(
    'stops an outdated non-voter that learns the new version from %s',
    async (way) => {
      const { replicas, a, b, c, apply, deploy, snapshot } = await startCluster(1);
      const reader = replicas.add('d', [a.address]);
      reader.isVoter = false;
      await deploy(reader, 1);
      for (const replica of [a, b]) await deploy(replica, 2);
      if (way === 'a snapshot') replicas.isolate(reader);
      await deploy(c, 2);
      await apply(a, 'second');
      for (const replica of [a, b, c]) await snapshot(replica);
      replicas.network.heal();
      await replicas.until('a stop', () => reader.failure !== null);
      expect(reader.failure).toMatchObject(TOO_OLD);
      expect(reader.newestMachine?.lines).toEqual(['first@1']);
    },
  );

  it('keeps an outdated non-voter running until the first command, which it does not apply', async () => {
    const { replicas, a, b, c, apply, deploy } = await startEmptyCluster(1);
    const reader = replicas.add('d', [a.address]);
    reader.isVoter = false;
    await deploy(reader, 1);
    for (const replica of [a, b, c]) await deploy(replica, 2);
    await replicas.until('version 2', () => reader.replica?.version === 2);
    expect(reader.failure).toBeNull();
    await apply(a, 'first');
    await replicas.until('a stop', () => reader.failure !== null);
    expect(reader.failure).toMatchObject(TOO_OLD);
    expect(reader.newestMachine?.lines).toEqual([]);
  });

  it('rejects a command valid only in the old version, without stopping any replica', async () => {
    const { replicas, a, b, c, apply, deploy } = await startCluster(1);
    for (const replica of [a, b, c]) await deploy(replica, 2);
    const leader = [a, b, c].find(({ replica }) => replica?.status().role === 'Leader') ?? a;
    const from = { server: 'elsewhere', session: 'one' };
    const command = { number: 1, machine: '', version: 1, token: null };
    const entries = [
      encodeEntry({ kind: 'open', ...from, replaces: '', machines: [['', 2]] }),
      encodeEntry({ kind: 'command', ...from, ...command, data: msgpackCodec.encode('only 1') }),
    ];
    for (const entry of entries)
      await replicas.call(leader, async ({ raft }) => raft?.apply(entry));
    await apply(a, 'next');
    for (const { machine } of [a, b, c]) expect(machine?.lines).toEqual(['first@1', 'next@2']);
  });
});

it('allows rolling back a new machine until its first command, even after a snapshot', async () => {
  const { a, b, c, apply, deploy, snapshot } = await startCluster(1);
  await deploy(a, 1, true);
  await expect(apply(a, 'early', 'flags')).rejects.toThrow(
    'does not have the state machine "flags"',
  );
  for (const replica of [b, c]) await deploy(replica, 1, true);
  await snapshot(a);
  await deploy(a, 1);
  expect(a.machine?.lines).toEqual(['first@1']);
  await deploy(a, 1, true);
  await apply(a, 'now', 'flags');
  await deploy(a, 1);
  expect(a.failure).toMatchObject({ code: 'ERR_UNKNOWN_MACHINE' });
});

it('shuts down the Raft node immediately if saving a version fails during close()', async () => {
  const { replicas, a, b, c, deploy } = await startCluster(1);
  const write = Promise.withResolvers<void>();
  const save = vi.spyOn(VersionRecord.prototype, 'save').mockReturnValue(write.promise);
  onTestFinished(() => save.mockRestore());
  for (const replica of [a, b, c]) await deploy(replica, 2);
  replicas.isolate(a);
  // `close()` waits for this command.
  await replicas.call(a, async (node) => {
    void Promise.allSettled([node.apply('', 'last', 0), node.close()]);
  });
  const raft = a.node?.raft;
  await replicas.call(a, async () => write.reject(new Error('the disk is full')));
  await replicas.run(10);
  expect(raft?.stats()).toMatchObject({ state: 'Shutdown' });
});
