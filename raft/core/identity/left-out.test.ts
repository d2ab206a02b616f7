import { expect, it } from 'vitest';
import {
  newLeader,
  newNode,
  peerOf,
  singleEffect,
  stepPeerLoop,
  voters,
} from '../../../dev/fixtures/core.ts';
import { RequestVoteRequest } from '../../ports/messages.ts';
import { leftOutError, recoveredHeader } from './left-out.ts';

it.each([
  [4, false],
  [5, true],
  [6, false],
])('hears a left-out candidate only if it knows the same recovery: %i', (index, isHeard) => {
  const leftOut = { ids: ['c'], index: 5, isEnforced: true };
  const survivor = newNode({ servers: voters('a', 'b'), known: { leftOut } });
  const candidate = newNode({ id: 'c', known: { leftOut: { ids: [], index, isEnforced: true } } });
  const request = new RequestVoteRequest({ rpcHeader: recoveredHeader(candidate), term: 9 });
  expect(leftOutError(survivor, 'c', request) === null).toBe(isHeard);
});

// Its snapshot and its entries can wait for a reply to these.
it.each(['heartbeat', 'probe'])('accepts the %s of a left-out server that has returned', (kind) => {
  const leftOut = { ids: ['a'], index: 5, isEnforced: true };
  const survivor = newNode({ id: 'b', servers: voters('b', 'c'), known: { leftOut } });
  const { node } = newLeader({ known: { leftOut: { ...leftOut, ids: [] } } });
  const peer = peerOf(node, 'b');
  peer.heartbeatInFlight = false;
  if (kind === 'probe') peer.join.phase = 'verifying';
  const out = stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'nextHeartbeat' });
  expect(leftOutError(survivor, 'a', singleEffect(out, 'sendHeartbeat').request)).toBeNull();
});
