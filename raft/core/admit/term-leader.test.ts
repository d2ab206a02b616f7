import { describe, expect, it } from 'vitest';
import {
  appendBy,
  entries,
  headerOf,
  newLeader,
  newNode,
  recordingLogger,
  step,
  theOnly,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import type { NodeState } from '../node-state.ts';

/** Sends one entry of term 3; true when the node took it. */
function takes(node: NodeState, from: string, address = `${from}:1`): boolean {
  const rpcHeader = { ...headerOf(from), addr: utf8(address) };
  const entry = { prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 3) };
  const request = new AppendEntriesRequest({ rpcHeader, term: 3, ...entry });
  const out = step(node, { kind: 'appendEntries', request, requestID: 7 });
  return out.list.some((effect) => effect.kind === 'reply');
}

describe('of two servers that send entries in one term', () => {
  it('the first counts when both are members', () => {
    const node = newNode();
    expect([takes(node, 'b'), takes(node, 'c'), takes(node, 'b')]).toEqual([true, false, true]);
  });

  it('the first counts also after it fell silent', () => {
    const node = newNode();
    takes(node, 'b');
    node.leaderID = '';
    node.leaderAddress = '';
    expect(takes(node, 'c')).toBe(false);
  });

  it('the member counts when the other is none', () => {
    const node = newNode();
    expect([takes(node, 'z'), takes(node, 'b'), takes(node, 'z')]).toEqual([true, true, false]);
  });

  it('none leads term 0, in which leaders ask an empty server who it is', () => {
    const node = newNode({ log: [], servers: voters() });
    for (const id of ['b', 'c']) {
      const request = new AppendEntriesRequest({ rpcHeader: headerOf(id) });
      const out = step(node, { kind: 'appendEntries', request, requestID: 7 });
      expect(theOnly(out, 'reply').reply).toMatchObject({ term: 0, success: false });
    }
    expect(node).toMatchObject({ leaderID: '', currentTerm: 0 });
  });

  it('none is a rival that has one id and two addresses', () => {
    const node = newNode();
    expect([takes(node, 'b'), takes(node, 'b', 'moved:1')]).toEqual([true, true]);
    expect(node.leaderAddress).toBe('moved:1');
  });

  it('the second is refused with its snapshot, and the operator is told', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ logger: log });
    takes(node, 'b');
    const fields = { snapshotVersion: 1, term: 3, lastLogIndex: 9, lastLogTerm: 3 };
    const request = new InstallSnapshotRequest({ rpcHeader: headerOf('c'), ...fields });
    const out = step(node, { kind: 'installSnapshot', request, requestID: 7 });
    expect(theOnly(out, 'fail').error).toMatchObject({ code: 'ERR_SECOND_LEADER' });
    expect(lines.at(-1)).toMatch(/^error: rejecting entries of a second leader in one term/);
  });
});

it('a leader takes no entries of its own term, and goes on to lead', () => {
  const { node, leadership } = newLeader({ servers: voters('a', 'b', 'c') });
  const request = appendBy('b', { term: 2 });
  const out = step(node, { kind: 'appendEntries', request, requestID: 7 });
  expect(theOnly(out, 'fail').error).toMatchObject({ code: 'ERR_SECOND_LEADER' });
  expect(node.leadership).toBe(leadership);
});
