import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { LinkProxy } from '../processes/cluster/link-proxy.ts';
import { closeClusters, startCluster } from '../processes/cluster/steady-cluster.ts';
import { waitFor } from '../processes/cluster/wait.ts';

afterEach(closeClusters);

/** Verifies that injected faults take effect: a partitioned leader must step down. */
describe('LinkProxy', () => {
  it.each(['cut', 'stalled'] as const)(
    'blocks traffic while %s and resumes when reopened',
    async (state) => {
      const cluster = await startCluster(
        [
          { id: 'n1', kind: 'go' },
          { id: 'n2', kind: 'ts' },
          { id: 'n3', kind: 'go' },
        ],
        true,
      );
      const old = await cluster.leader();
      for (const link of cluster.linksOf(old)) link.set(state);
      await expect(
        cluster.request(old, 'apply', { cmd: { op: 'set', key: 'a', value: '1' } }),
      ).rejects.toThrow(/leadership lost|not the leader/);
      const next = await cluster.leader();
      expect(next).not.toBe(old);
      await cluster.request(next, 'apply', { cmd: { op: 'set', key: 'a', value: '2' } });
      for (const link of cluster.linksOf(old)) link.set('open');
      await cluster.waitForConvergence();
      expect(await cluster.request(old, 'get', { key: 'a', mode: 'stale' })).toMatchObject({
        value: '2',
      });
    },
  );

  it('preserves byte order when the delay decreases', async () => {
    const received: Buffer[] = [];
    const server = createServer((socket) =>
      socket.on('data', (bytes: Buffer) => received.push(bytes)),
    );
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = Object(server.address());
    const link = await LinkProxy.open(`127.0.0.1:${port}`);
    link.record();
    const socket = connect(Number(link.address.split(':')[1]), '127.0.0.1').setNoDelay();
    const crossed = (count: number) =>
      waitFor('the bytes to reach the link', async () => {
        const [requests] = link.recordings;
        return requests !== undefined && Buffer.concat(requests.chunks).length === count;
      });
    for (const [text, delayMs, count] of [
      ['slow ', 300, 5],
      ['quick ', 20, 11],
      ['at once', 0, 18],
    ] as const) {
      link.set('open', delayMs);
      socket.write(text);
      await crossed(count);
    }
    await waitFor('all', async () => Buffer.concat(received).length === 18);
    expect(Buffer.concat(received).toString()).toBe('slow quick at once');
    socket.destroy();
    await link.close();
    server.close();
  });
});
