import { expect, it } from 'vitest';
import { RaftError } from '../../../internal/raft-error.ts';
import type { PeerInput } from '../../core/shared/input.ts';
import type { Progress } from '../../core/shared/state-parts.ts';
import { TRUST_CHANGED } from '../../failure.ts';
import { PeerFailures } from './peer-failures.ts';

it('reports why a reconnection failed, rather than the trust change that caused it', () => {
  const failures = new PeerFailures();
  const peer = { heartbeatFailures: 1 } as Progress;
  const record = (input: object) => failures.record({ ...input, peer } as PeerInput);
  const failHeartbeat = (error: Error) => record({ kind: 'heartbeatReply', outcome: { error } });

  record({ kind: 'sendFailed', error: TRUST_CHANGED });
  failHeartbeat(TRUST_CHANGED);
  expect(failures.reasonFor(peer)?.detail).toBe(TRUST_CHANGED.message);

  failHeartbeat(new Error('certificate revoked'));
  failHeartbeat(new Error('a later error'));
  expect(failures.reasonFor(peer)?.detail).toBe('certificate revoked');
});

it.each([
  ['refused connections', []],
  ['failed', [new RaftError('ERR_REMOTE', 'disk failed')]],
])('reports the refusal of a follower that had %s, and is back', (_, before) => {
  const failures = new PeerFailures();
  const peer = { heartbeatFailures: 1 } as Progress;
  const fail = (error: Error) => failures.record({ kind: 'sendFailed', error, peer } as PeerInput);
  const earlier = [...before, new RaftError('ERR_DIAL', 'ECONNREFUSED')];
  earlier.forEach(fail);
  expect(failures.reasonFor(peer)?.detail).toBe(earlier[0]?.message);
  for (const text of ['unknown server', 'a later error']) fail(new RaftError('ERR_REMOTE', text));
  expect(failures.reasonFor(peer)?.detail).toBe('unknown server');
});
