import { expect, it } from 'vitest';
import { newNode } from '../../../dev/fixtures/core.ts';
import { type NodeState, setClusterID, setProposedClusterID } from '../shared/node-state.ts';
import type { Shown } from '../shared/state-parts.ts';
import { judge, type Verdict } from './rule.ts';

const [X, Y] = ['0123456789abcdef', 'fedcba9876543210'];
const ELSEWHERE = { id: 'b', address: 'other:1' };

/** This server. By default, it has data. */
interface Own {
  readonly id: string;
  readonly proposes?: string;
  readonly log?: number[];
  readonly isNew?: boolean;
}

function nodeOf({ id, proposes, log = [1, 2], isNew = false }: Own): NodeState {
  const node = newNode({ log, known: { isNew } });
  if (id !== '') setClusterID(node, id);
  if (proposes) setProposedClusterID(node, { index: 2, clusterID: proposes });
  return node;
}

const LISTED = { id: 'b', address: 'b:1' };
const shows = (clusterID: string | null, more: Partial<Shown> = {}): Shown => ({
  ...ELSEWHERE,
  clusterID,
  ...more,
});

it.each<[number, Own, Shown, Verdict, Verdict]>([
  // Row, this server, the other one, and the verdicts: to talk, and with proof.
  [1, { id: X }, shows(X), 'accept', 'accept'],
  [2, { id: X }, shows(Y), 'refuse', 'refuse'],
  [2, { id: X, log: [1] }, shows(Y, LISTED), 'refuse', 'refuse'],
  [3, { id: '', proposes: X }, shows(X), 'accept', 'accept'],
  [3, { id: X }, shows('', { proposedClusterID: X }), 'accept', 'accept'],
  [4, { id: X }, shows('', LISTED), 'accept', 'accept'],
  [4, { id: '' }, shows(X, LISTED), 'accept', 'accept'],
  [4, { id: '' }, shows('', LISTED), 'accept', 'accept'],
  [4, { id: X }, shows(null, LISTED), 'accept', 'accept'],
  [5, { id: '', log: [] }, shows(X), 'accept', 'wait'],
  [5, { id: '', log: [1] }, shows(X), 'accept', 'wait'],
  [6, { id: '' }, shows(''), 'accept', 'wait'],
  [6, { id: '' }, shows(null), 'accept', 'wait'],
  [6, { id: X }, shows(null), 'accept', 'wait'],
  [7, { id: X }, shows(''), 'wait', 'wait'],
  [7, { id: '' }, shows(X), 'wait', 'wait'],
  [7, { id: '' }, shows(X, { id: 'x', address: 'b:1' }), 'wait', 'wait'],
  [7, { id: '', proposes: X }, shows(Y), 'wait', 'wait'],
  [7, { id: X, isNew: true }, shows(''), 'wait', 'wait'],
])('applies row %i to %j and %j', (_, own, other, ...verdicts) => {
  const node = nodeOf(own);
  expect([judge(node, other), judge(node, other, { needsProof: true })]).toEqual(verdicts);
});

it("lets only a leader's record stand for knowing a server that is to be added", () => {
  const verdictOn = (other: Shown, isKnown: boolean) =>
    judge(nodeOf({ id: X }), other, { needsProof: true, isKnown });
  expect(verdictOn(shows('', LISTED), false)).toBe('wait');
  expect(verdictOn(shows(''), true)).toBe('accept');
  expect(verdictOn(shows(Y), true)).toBe('refuse');
});
