import { describe, expect, it } from 'vitest';
import {
  entries,
  headerOf,
  kindsOf,
  newNode,
  singleEffect,
  step,
  timersOf,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import {
  AppendEntriesRequest,
  type MessageFields,
  RequestPreVoteRequest,
  RequestVoteRequest,
} from '../../ports/messages.ts';
import { isReplaying } from '../election/campaign-guard.ts';
import type { NodeState } from '../shared/node-state.ts';
import { receiveVoters } from './emptied-voters.ts';

/** Delivers entry 2 of term 2 from the leader b. */
function append(node: NodeState, list: string, fields: MessageFields<AppendEntriesRequest> = {}) {
  const request = new AppendEntriesRequest({
    rpcHeader: { ...headerOf('b'), knownServers: utf8(list) },
    term: 2,
    prevLogEntry: 1,
    prevLogTerm: 1,
    entries: entries(2, 2),
    ...fields,
  });
  return step(node, { kind: 'appendEntries', request, requestID: 1 });
}

const bootstrapped = (): NodeState => newNode({ known: { isNew: true, voters: [] } });

describe('the mark of a new server', () => {
  it('is dropped after the entries are durable, and before the reply', () => {
    const out = append(bootstrapped(), '{"voters":["b"]}');
    expect(kindsOf(out).slice(-5)).toEqual([
      'persistKnownServers',
      'append',
      'awaitDurable',
      'persistKnownServers',
      'reply',
    ]);
    expect(singleEffect(out, 'reply').reply.rpcHeader).not.toHaveProperty('isNew');
  });

  it.each([
    ['lacks committed entries', '{"voters":[]}', { leaderCommitIndex: 3 }],
    ["lacks an entry of the leader's term", '{"voters":[]}', { term: 3 }],
    ['is listed', '{"voters":["a"]}', {}],
  ])('stays while the server %s', (_, list, fields) => {
    const out = append(bootstrapped(), list, fields);
    expect(singleEffect(out, 'reply').reply.rpcHeader.isNew).toBe(true);
  });

  it('stays if a later request of the same leader omits the list', () => {
    const node = bootstrapped();
    append(node, '{"voters":["a"]}');
    const out = append(node, '', { rpcHeader: headerOf('b') });
    expect(singleEffect(out, 'reply').reply.rpcHeader.isNew).toBe(true);
  });

  it('keeps a listed server that has bootstrapped again from campaigning during its replay', () => {
    const node = bootstrapped();
    append(node, '{"voters":["a"]}', { prevLogEntry: 9, entries: [], leaderCommitIndex: 9 });
    expect(isReplaying(node)).toBe(true);
  });
});

describe('the list of voters', () => {
  it("keeps the voters that a new leader has missed, and drops others that it doesn't list", () => {
    const node = newNode({ known: { voters: ['c', 'gone'] } });
    append(node, '{"voters":["a","b"]}');
    expect(node.known.voters).toEqual(['b', 'c']);
    expect(kindsOf(append(node, '{"voters":["a","b"]}'))).not.toContain('persistKnownServers');
  });

  it.each(['', '{', 'null', '{"voters":[1]}'])('is ignored if it is malformed: %j', (list) => {
    expect(singleEffect(append(newNode(), list), 'reply').reply).toMatchObject({ success: true });
  });
});

describe('a marked candidate', () => {
  const fields = {
    rpcHeader: { ...headerOf('b'), isNew: true },
    term: 2,
    lastLogIndex: 1,
    lastLogTerm: 1,
  };

  it.each([true, false])('gets votes unless it is listed: %s', (isListed) => {
    const node = newNode({ known: { voters: isListed ? ['b'] : [] } });
    const outs = [
      step(node, {
        kind: 'requestPreVote',
        request: new RequestPreVoteRequest(fields),
        requestID: 1,
      }),
      step(node, { kind: 'requestVote', request: new RequestVoteRequest(fields), requestID: 2 }),
    ];
    for (const out of outs) {
      expect(singleEffect(out, 'reply').reply).toMatchObject({ granted: !isListed });
    }
  });
});

it('tells a removed candidate that a former voter has had data', () => {
  const member = newNode({ servers: voters('a'), log: [1, 2, 2] });
  for (const id of 'bc')
    member.formerMembers.add({ id, address: `${id}:1`, removedAt: 3, held: 1 });
  const logEnd = { term: 3, lastLogIndex: 2, lastLogTerm: 2 };
  const request = new RequestPreVoteRequest({ rpcHeader: headerOf('b'), ...logEnd });
  const out = step(member, { kind: 'requestPreVote', request, requestID: 1 });
  const removed = newNode({ id: 'b', log: [1, 2], known: { voters: ['a'] } });
  receiveVoters(removed, singleEffect(out, 'reply').reply, out);
  expect(removed.known.voters).toEqual(['a', 'c']);
});

it('postpones the campaign of a server that bootstrapped alone when it grants a pre-vote', () => {
  const node = newNode({ servers: voters('a'), known: { isNew: true } });
  const request = new RequestPreVoteRequest({
    rpcHeader: headerOf('b'),
    term: 3,
    lastLogIndex: 9,
    lastLogTerm: 2,
  });
  const out = step(node, { kind: 'requestPreVote', request, requestID: 1 });
  expect(timersOf(out)).toEqual([expect.stringContaining('heartbeat')]);
});
