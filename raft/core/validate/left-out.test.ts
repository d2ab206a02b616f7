import { expect, it } from 'vitest';
import { newNode, voters } from '../../../dev/fixtures/core.ts';
import { RequestVoteRequest } from '../../ports/messages.ts';
import { candidateHeader, leftOutError } from './left-out.ts';

it.each([
  [4, false],
  [5, true],
  [6, false],
])('hears a left-out candidate only if it knows the same recovery: %i', (index, isHeard) => {
  const leftOut = { ids: ['c'], index: 5, isEnforced: true };
  const survivor = newNode({ servers: voters('a', 'b'), known: { leftOut } });
  const candidate = newNode({ id: 'c', known: { leftOut: { ids: [], index, isEnforced: true } } });
  const request = new RequestVoteRequest({ rpcHeader: candidateHeader(candidate), term: 9 });
  expect(leftOutError(survivor, 'c', request) === null).toBe(isHeard);
});
