import { expect, it } from 'vitest';
import type { PeerInput } from '../../core/input.ts';
import type { Progress } from '../../core/state-parts.ts';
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
