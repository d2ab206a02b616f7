import { describe, expect, it } from 'vitest';
import { at, elect, kindsOf, newNode, voteFor } from '../../../dev/fixtures/core.ts';
import { RaftState } from '../../state.ts';
import { Effects } from '../shared/effect.ts';
import { followNewerTerm } from './term.ts';

describe('followNewerTerm', () => {
  it('persists a new term with no vote cast', () => {
    const node = newNode({ currentTerm: 2, vote: voteFor('b', 2) });
    const out = new Effects();
    followNewerTerm(node, 5, at(0), out);
    expect(node.currentTerm).toBe(5);
    expect(out.list).toEqual([{ kind: 'persistHardState', term: 5, vote: null }]);
  });

  it('writes nothing when the term is the same', () => {
    const out = new Effects();
    followNewerTerm(newNode({ currentTerm: 2 }), 2, at(0), out);
    expect(out.list).toEqual([]);
  });

  it('steps down before persisting the term', () => {
    const node = newNode();
    elect(node);
    const out = new Effects();
    followNewerTerm(node, 9, at(0), out);
    expect(node).toMatchObject({ role: RaftState.Follower, currentTerm: 9 });
    expect(out.list.at(-1)).toEqual({ kind: 'persistHardState', term: 9, vote: null });
    expect(kindsOf(out).filter((kind) => kind === 'persistHardState')).toHaveLength(1);
  });
});
