import { expect, it, onTestFinished } from 'vitest';
import { INITIAL_VOTERS, replicaCluster } from '../../dev/fixtures/admin/admin-cluster.ts';
import { TestCA } from '../../dev/fixtures/certificates.ts';
import { GENEROUS_MS } from '../../dev/fixtures/real-world.ts';
import { waitFor } from '../../dev/processes/cluster/wait.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { systemClock } from '../../internal/time/clock.ts';
import { newTLSStreamLayer } from '../../transport/stream/tls-stream-layer.ts';
import { AdminClient, dialerOver } from '../admin/requests/admin-client.ts';
import { encodeBody } from '../admin/requests/bodies.ts';
import { STATUS } from '../admin/requests/status.ts';

it('disconnects a revoked admin client, while every write succeeds', async () => {
  const ca = await TestCA.create('raft');
  const stolen = await ca.member();
  const crl = await ca.revocations();
  const tls = await ca.member();
  let finished = 0;
  const info = (_fields: object, text: string): void => {
    if (text.startsWith('closed all connections')) finished += 1;
  };
  const logger = { ...silentLogger, info, child: () => logger };
  const cluster = await replicaCluster(() => ({ tls, logger }));
  const servers = INITIAL_VOTERS.map((id) => cluster.server(id));
  const layer = await newTLSStreamLayer('127.0.0.1:0', null, { ...stolen, logger: silentLogger });
  const client = new AdminClient(dialerOver(layer), systemClock, '');
  onTestFinished(() => client.close().then(() => layer.close()));
  const request = { kind: STATUS.kind, body: encodeBody(null), timeoutMs: GENEROUS_MS };
  await client.call(cluster.addresses.a, request);

  for (const { replica } of servers) replica.setTLS({ ...tls, crl });
  let writes = 0;
  while (finished < servers.length) {
    writes += 1;
    await Promise.all(
      servers.map(({ replica }, i) => replica.apply({ set: [`key ${i}`, writes] }, GENEROUS_MS)),
    );
  }

  await expect(client.call(cluster.addresses.a, request)).rejects.toThrow();
  await waitFor('the writes', () => servers.every(({ map }) => map.get('key 2') === writes));
});
