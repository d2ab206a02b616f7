import { expect, it } from 'vitest';
import { RaftError } from '../../../internal/raft-error.ts';
import { DialError } from '../../admin/requests/admin-client.ts';
import { Connection } from '../connection.ts';
import { isPortClosed, queryMember } from './query-server.ts';

it.each([
  ['ECONNREFUSED', true],
  ['ETIMEDOUT', false],
  ['EHOSTUNREACH', false],
  ['ENOTFOUND', false],
])('treats a direct or relayed %s as a closed port: %s', (code, expected) => {
  const direct = new DialError(Object.assign(new Error(`connect ${code}`), { code }));
  expect(isPortClosed(direct)).toBe(expected);
  expect(isPortClosed(new RaftError('ERR_PEER_UNREACHABLE', direct.message))).toBe(expected);
});

it('treats a listed address that is only a label as unreachable, so that a member relays', async () => {
  const queried = await Connection.use({}, (open) => queryMember(open, { id: 'a', address: 'a' }));
  expect(queried.response).toMatchObject({ kind: 'unreachable', isPortClosed: false });
});
