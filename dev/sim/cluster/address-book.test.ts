import { expect, it } from 'vitest';
import { AddressBook } from './address-book.ts';

const KINDS = {
  id: { hasClusterID: true, hasGoServer: false },
  none: { hasClusterID: false, hasGoServer: false },
  go: { hasClusterID: false, hasGoServer: true },
};

// In `pa>qb`, server a of cluster p moves to the first address of server b of cluster q. Server n is empty.
it.each([
  ['id', 'none', 'pa>qa pb>qb pc>qa', [true, true, true]],
  ['id', 'none', 'pa>qa qa>pa', [true, true]],
  ['id', 'none', 'pa>qb qb>pc', [true, true]],
  ['id', 'none', 'pa>qa qb>pc', [true, false]],
  ['id', 'none', 'qb>pc pa>qa', [true, false]],
  ['id', 'id', 'pa>qa qb>pb', [true, true]],
  ['none', 'none', 'pa>pb pa>qb', [true, false]],
  ['id', 'go', 'pa>qb qa>pb', [false, true]],
  ['id', 'id', 'pn>qa pn>pa', [false, true]],
] as const)('judges the clusters %s and %s after %s', (p, q, moves, expected) => {
  const book = new AddressBook();
  const clusters = { p: { ...KINDS[p] }, q: { ...KINDS[q] } };
  const move = (server: string, address: string) => {
    const [cluster, id] = [clusters[server[0] === 'p' ? 'p' : 'q'], server.slice(1)];
    return book.book([{ cluster, id, address, isEmpty: id === 'n' }]);
  };
  for (const server of ['pa', 'pb', 'pc', 'qa', 'qb', 'qc']) move(server, server);
  expect(moves.split(' ').map((one) => move(one.slice(0, 2), one.slice(3)))).toEqual(expected);
});
