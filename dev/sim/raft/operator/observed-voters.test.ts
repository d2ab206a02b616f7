import { expect, it } from 'vitest';
import { utf8 } from '../../../../internal/bytes.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../../../raft/ports/messages.ts';
import {
  CheckerFixture,
  configurationEntry,
  header,
  members,
} from '../../invariants/checker-fixture.ts';
import { ObservedVoters } from './observed-voters.ts';

/** Elects `a`, and returns a way to let `b` accept its requests. */
function observe() {
  const fixture = new CheckerFixture();
  fixture.elect(2);
  const { checker } = fixture;
  const observed = new ObservedVoters(checker);
  observed.start();
  const accept = (lists: object | null, isNew = false): void => {
    const knownServers = lists && utf8(JSON.stringify(lists));
    const rpcHeader = { ...header('a'), knownServers };
    const request = new AppendEntriesRequest({
      rpcHeader,
      term: 1,
      prevLogEntry: 2,
      prevLogTerm: 1,
    });
    const fields = { rpcHeader: { ...header('b'), isNew }, term: 1, lastLog: 2, success: true };
    checker.requestSent('sim:a', 'sim:b', request);
    checker.replySent('sim:b', 'sim:a', request, new AppendEntriesResponse(fields));
  };
  return { fixture, checker, observed, accept, b: fixture.node('b') };
}

it('follows the newest list that a server has accepted, whatever its record says', () => {
  const { observed, accept, b } = observe();
  expect([observed.hasCaughtUp(b), observed.knows(b, 'c')]).toEqual([false, false]);
  accept({ voters: ['a', 'c'], version: 1 });
  accept(null);
  expect([observed.hasCaughtUp(b), observed.knows(b, 'c')]).toEqual([true, true]);
  accept({ voters: ['a'], version: 2 });
  accept({ voters: ['a', 'c'], version: 1 });
  expect([observed.knows(b, 'a'), observed.knows(b, 'c')]).toEqual([true, false]);
});

it.each([
  { record: '{"voters":["a","c"]}', expected: undefined },
  { record: '{"voters":["a"]}', expected: 'b has not saved that c has had data' },
  { record: '', expected: 'b has not saved that a has had data' },
])('compares the record $record with the accepted list', ({ record, expected }) => {
  const { fixture, checker, observed, accept, b } = observe();
  fixture.keys('b', { KnownServers: utf8(record) });
  accept({ voters: ['a', 'c'], version: 1 });
  observed.checkRecord(b);
  expect(checker.violation?.message).toBe(expected);
});

it('lets a server forget a voter that it has removed', () => {
  const { fixture, observed, accept, b } = observe();
  accept({ voters: ['a', 'c'], version: 1 });
  fixture.store('b', configurationEntry(3, 1, members.servers.slice(0, 2)));
  fixture.step('b');
  expect([observed.knows(b, 'a'), observed.knows(b, 'c')]).toEqual([true, false]);
});

it('reports a server that keeps its mark after it has caught up', () => {
  const { checker, accept } = observe();
  accept(null, true);
  expect(checker.violation?.message).toBe('b has caught up, but replies as new');
});

it('finds a voter that the leader does not list', () => {
  const { fixture, observed, accept, b } = observe();
  const nodes = [fixture.node('a'), b];
  accept({ voters: ['a'], version: 1 });
  fixture.step('a', { commit: 2 });
  expect(observed.findUnknown(nodes)).toBe('no leader has told a that b has had data');
  accept({ voters: ['a', 'b'], version: 2 });
  fixture.step('a');
  expect(observed.findUnknown(nodes)).toBeNull();
});
