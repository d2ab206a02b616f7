/** Follows docs/migration/mixed-clusters.md#back-up-a-go-server. */
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { temporaryDirectory } from '../../fixtures/real-world.ts';
import { closeClusters, startCluster } from '../../processes/cluster/steady-cluster.ts';
import { node, QUORATE } from './programs.ts';

afterEach(closeClusters);

it.for(['boltdb', 'wal'])(
  'backs up a running Go server with %s, and restores its last snapshot on quorate',
  async (store, { onTestFinished }) => {
    const directory = await temporaryDirectory(onTestFinished);
    const file = join(directory, 'go.tar.gz');
    const theirs = await startCluster([{ id: 'go', kind: 'go', args: ['--store', store] }]);
    await theirs.leader();
    const append = (value: string) =>
      theirs.request('go', 'apply', { cmd: { op: 'append', key: 'k', value } });
    await append('before');
    await theirs.request('go', 'barrier');
    await theirs.request('go', 'snapshot');
    await append(' and after');

    await expect(node(QUORATE, 'backup', theirs.node('go').address, file)).rejects.toThrow();
    await node(QUORATE, 'backup', theirs.node('go').directory, file);
    expect((await node(QUORATE, 'inspect', file)).stdout).toContain('VALID');
    await append(' the backup');

    const ours = await startCluster([{ id: 'a', kind: 'ts', args: ['--cluster'] }]);
    await ours.requestLeader('barrier', {});
    const flags = ['--from-cluster', 'unknown', '--skip-save', '--yes'];
    await node(QUORATE, 'restore', file, ours.node('a').address, ...flags);
    expect((await ours.request('a', 'get', { key: 'k', mode: 'linear' })).value).toBe('before');
  },
);
