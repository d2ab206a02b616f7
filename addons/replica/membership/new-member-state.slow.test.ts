import { describe, expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import { SimulatedReplicas } from '../../../dev/sim/replica/simulated-replicas.ts';
import { nameOfEntry } from '../../../raft/apply-failure.ts';
import type { Config } from '../../../raft/config.ts';
import type { Log } from '../../../raft/ports/log.ts';

/** Starts three replicas that have applied the command "old", and never compact their logs. */
async function startCluster() {
  const config: Partial<Config> = { snapshotThreshold: 1000, trailingLogs: 1000 };
  const release = { version: 1, supportsVersion1: true };
  const newMachine = () => {
    const register = new Register();
    const { version, supportsVersion1 } = release;
    const apply = (command: string, _log: Log, activeVersion: number) =>
      register.commands.push(`${command}@${supportsVersion1 ? activeVersion : version}`);
    return Object.assign(register, { version, apply });
  };
  const ids = ['a', 'b', 'c'];
  const cluster = new SimulatedReplicas({ seed: 1, ids, machine: newMachine, config });
  const restart = async () => {
    for (const replica of cluster.replicas) cluster.crash(replica);
    cluster.start();
    await cluster.allReady();
  };
  const write = async (command: string) => {
    await cluster.call(cluster.get('a'), (node) => node.apply('', command, 10_000));
    await cluster.run(100);
  };
  const snapshot = async () => {
    for (const replica of cluster.replicas) {
      await cluster.call(replica, async (node) => node.raft?.snapshot());
    }
  };
  await restart();
  await write('old');
  return { cluster, config, release, restart, write, snapshot };
}

type Cluster = Awaited<ReturnType<typeof startCluster>>['cluster'];

const NEW_MEMBERS = {
  'a new diskless worker': (cluster: Cluster) => cluster.addDisklessWorker('d'),
  'a new replica': (cluster: Cluster) => cluster.add('d', [cluster.addressOf('a')]),
  'a reset replica': (cluster: Cluster) => cluster.replaceDisk(cluster.get('c')),
};

describe.each(Object.entries(NEW_MEMBERS))('%s', (_name, addMember) => {
  async function expectStateAfterJoin(cluster: Cluster, commands: readonly string[]) {
    addMember(cluster);
    cluster.start();
    await cluster.allReady();
    for (const { machine } of cluster.replicas) expect(machine?.commands).toEqual(commands);
  }

  it('reaches the same state after the code for an old version is deleted', async () => {
    const { cluster, release, restart, write, snapshot } = await startCluster();
    release.version = 2;
    await restart();
    await write('new');
    await snapshot();
    release.supportsVersion1 = false;
    await restart();
    await expectStateAfterJoin(cluster, ['old@1', 'new@2']);
  });

  it('reaches the same state after skipEntries is dropped', async () => {
    const { cluster, config, restart, write, snapshot } = await startCluster();
    const { durable } = cluster.get('a').disk;
    const lastEntry = durable.entry(durable.lastIndex);
    config.skipEntries = lastEntry ? [nameOfEntry(lastEntry)] : [];
    await restart();
    await write('new');
    await snapshot();
    config.skipEntries = [];
    await restart();
    await expectStateAfterJoin(cluster, ['new@1']);
  });
});
