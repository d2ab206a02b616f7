import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  entries,
  headerOf,
  newLeader,
  newNode,
  recordingLogger,
  singleEffect,
  step,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import type { NodeState } from '../shared/node-state.ts';

/** Sends one entry in term 3 and returns whether the node accepted it. */
function accepts(node: NodeState, from: string, address = `${from}:1`): boolean {
  const rpcHeader = { ...headerOf(from), addr: utf8(address) };
  const entry = { prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 3) };
  const request = new AppendEntriesRequest({ rpcHeader, term: 3, ...entry });
  const out = step(node, { kind: 'appendEntries', request, requestID: 7 });
  return out.list.some((effect) => effect.kind === 'reply');
}

describe('two leaders in the same term', () => {
  it('accepts only the first leader when both are members', () => {
    const node = newNode();
    expect([accepts(node, 'b'), accepts(node, 'c'), accepts(node, 'b')]).toEqual([
      true,
      false,
      true,
    ]);
  });

  it('rejects the second leader even after the first times out', () => {
    const node = newNode();
    accepts(node, 'b');
    node.leaderID = '';
    node.leaderAddress = '';
    expect(accepts(node, 'c')).toBe(false);
  });

  it('prefers a member to a non-member', () => {
    const node = newNode();
    expect([accepts(node, 'z'), accepts(node, 'b'), accepts(node, 'z')]).toEqual([
      true,
      true,
      false,
    ]);
  });

  it('does not treat senders of term 0 probes as leaders', () => {
    const node = newNode({ log: [], servers: voters() });
    for (const id of ['b', 'c']) {
      const request = new AppendEntriesRequest({ rpcHeader: headerOf(id) });
      const out = step(node, { kind: 'appendEntries', request, requestID: 7 });
      expect(singleEffect(out, 'reply').reply).toMatchObject({ term: 0, success: false });
    }
    expect(node).toMatchObject({ leaderID: '', currentTerm: 0 });
  });

  it('accepts the same leader ID from a new address', () => {
    const node = newNode();
    expect([accepts(node, 'b'), accepts(node, 'b', 'moved:1')]).toEqual([true, true]);
    expect(node.leaderAddress).toBe('moved:1');
  });

  it('rejects the second leader’s snapshot and logs an error', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ logger: log });
    accepts(node, 'b');
    const fields = { snapshotVersion: 1, term: 3, lastLogIndex: 9, lastLogTerm: 3 };
    const request = new InstallSnapshotRequest({ rpcHeader: headerOf('c'), ...fields });
    const out = step(node, { kind: 'installSnapshot', request, requestID: 7 });
    expect(singleEffect(out, 'fail').error).toMatchObject({ code: 'ERR_MULTIPLE_LEADERS' });
    expect(lines.at(-1)).toMatch(/^error: rejecting entries from a second leader in the same term/);
  });
});

it('rejects AppendEntries in its own term and remains leader', () => {
  const { node, leadership } = newLeader({ servers: voters('a', 'b', 'c') });
  const request = appendRequestFrom('b', { term: 2 });
  const out = step(node, { kind: 'appendEntries', request, requestID: 7 });
  expect(singleEffect(out, 'fail').error).toMatchObject({ code: 'ERR_MULTIPLE_LEADERS' });
  expect(node.leadership).toBe(leadership);
});
