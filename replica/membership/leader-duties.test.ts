import { expect, it } from 'vitest';
import { running } from '../../dev/sim/replica/interrupted-restore.ts';

it('a leader that is cut off serves no read, though it still believes that it leads', async () => {
  const { replicas, leader } = await running(['a', 'b', 'c']);
  await replicas.call(leader, (node) => node.sync(1000));
  replicas.isolate(leader);
  const reading = replicas.call(leader, (node) => node.sync(1000));
  await expect(reading).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
});
