import { describe, expect, it } from 'vitest';
import {
  campaign,
  configurationEntry,
  elect,
  kindsOf,
  newNode,
  server,
  singleEffect,
  step,
  voteFor,
  voteRequestFrom,
  voters,
} from '../../dev/fixtures/core.ts';
import { Configuration, ServerSuffrage } from '../configuration.ts';
import { ErrCantBootstrap, ErrNotVoter } from '../errors.ts';
import { LogType } from '../ports/log.ts';
import { RaftState } from '../state.ts';
import type { NodeState } from './shared/node-state.ts';

const three = voters('a', 'b', 'c');

function fresh(options: Parameters<typeof newNode>[0] = {}): NodeState {
  return newNode({ servers: new Configuration(), log: [], ...options });
}

function bootstrap(node: NodeState, configuration = three) {
  return step(node, { kind: 'bootstrap', configuration, requestID: 7 });
}

describe('bootstrapping a running node', () => {
  it('persists term 1 and then the configuration entry before resolving', () => {
    const node = fresh();
    const out = bootstrap(node);
    const first = { ...configurationEntry(1, 1, three), appendedAt: expect.anything() };
    expect(out.list).toEqual([
      { kind: 'persistHardState', term: 1, vote: null },
      { kind: 'append', entries: [first] },
      { kind: 'settle', requestID: 7, value: undefined },
    ]);
    expect(node).toMatchObject({ currentTerm: 1, commitIndex: 0 });
    expect(node.terms.runs).toEqual([{ first: 1, last: 1, term: 1 }]);
    expect(node.configurations).toMatchObject({ latest: three, latestIndex: 1, committedIndex: 0 });
  });

  it('allows the node to start an election', () => {
    const node = fresh();
    campaign(node);
    expect(node.role).toBe(RaftState.Follower);
    bootstrap(node);
    campaign(node);
    expect(node.role).toBe(RaftState.Candidate);
  });

  it('can be retried after a crash between persisting the term and the entry', () => {
    expect(kindsOf(bootstrap(fresh({ currentTerm: 1 })))).toContain('append');
  });

  it('succeeds after a term 0 probe from another server', () => {
    const node = fresh();
    const request = voteRequestFrom('b', { term: 0 });
    const { reply } = singleEffect(
      step(node, { kind: 'requestVote', request, requestID: 1 }),
      'reply',
    );
    expect(reply).toMatchObject({ granted: false });
    expect(kindsOf(bootstrap(node))).toContain('append');
  });

  it('writes a legacy peers entry with protocol version 1', () => {
    const out = bootstrap(fresh({ config: { protocolVersion: 1 } }));
    expect(out.list[1]).toMatchObject({ entries: [{ type: LogType.LogRemovePeerDeprecated }] });
  });

  const nonvoter = new Configuration([server('a', ServerSuffrage.Nonvoter), server('b')]);
  const twice = new Configuration([server('a'), server('b'), server('b')]);
  it.each<[string, NodeState, Configuration, unknown]>([
    ['the node is already bootstrapped', newNode(), three, ErrCantBootstrap],
    ['the node has a later term', fresh({ currentTerm: 2 }), three, ErrCantBootstrap],
    [
      'the node has voted',
      fresh({ currentTerm: 1, vote: voteFor('b', 1) }),
      three,
      ErrCantBootstrap,
    ],
    [
      'the node has a snapshot',
      fresh({ snapshot: { index: 4, term: 1 } }),
      three,
      ErrCantBootstrap,
    ],
    ['the configuration omits the node', fresh(), voters('b', 'c'), ErrNotVoter],
    ['an invalid configuration omits the node', fresh(), voters('b', 'b'), ErrNotVoter],
    ['the node is a nonvoter', fresh(), nonvoter, ErrNotVoter],
    ['a server is listed twice', fresh(), twice, { code: 'ERR_INVALID_CONFIGURATION' }],
  ])('fails without writing when %s', (_what, node, configuration, error) => {
    const before = node.currentTerm;
    const out = bootstrap(node, configuration);
    expect(out.list).toMatchObject([{ kind: 'fail', requestID: 7, error }]);
    expect(node.currentTerm).toBe(before);
  });

  it('always fails on candidates and leaders', () => {
    const node = newNode();
    campaign(node);
    expect(bootstrap(node, voters('z')).list).toMatchObject([{ error: ErrCantBootstrap }]);
    const leader = newNode();
    elect(leader);
    expect(bootstrap(leader).list).toMatchObject([{ error: ErrCantBootstrap }]);
  });
});
