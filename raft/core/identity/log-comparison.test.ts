import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  entries,
  entry,
  headerOf,
  newNode,
  singleEffect,
  step,
  voters,
} from '../../../dev/fixtures/core.ts';
import { encodeConfiguration } from '../../../index.ts';
import { LogType } from '../../ports/log.ts';
import { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import type { NodeState } from '../shared/node-state.ts';
import { compareEntries, entriesToCompare } from './log-comparison.ts';

/** Creates a server with 20 entries whose configuration contains only itself and b. */
function member(options = {}): NodeState {
  return newNode({ servers: voters('a', 'b'), log: Array(20).fill(1), currentTerm: 1, ...options });
}

/** Sends `count` entries following `prevLogEntry` and returns the reply. */
function sendEntries(node: NodeState, from: string, prevLogEntry: number, count = 1) {
  const sent = entries(prevLogEntry + 1, ...Array<number>(count).fill(1));
  const request = appendRequestFrom(from, { term: 1, prevLogEntry, prevLogTerm: 1, entries: sent });
  const input = { kind: 'appendEntries', request, requestID: 1 } as const;
  return singleEffect(step(node, input), 'reply').reply;
}

describe('log comparison with a non-member leader and no cluster ID', () => {
  it('makes the leader resend existing entries once', () => {
    const node = member();
    expect(sendEntries(node, 'x', 20)).toMatchObject({
      success: false,
      lastLog: 4,
      noRetryBackoff: true,
    });
    expect(sendEntries(node, 'x', 4, 17)).toMatchObject({ success: true });
    expect(sendEntries(node, 'x', 21)).toMatchObject({ success: true });
  });

  it('skips the comparison after the leader sends a snapshot instead', () => {
    const node = member({ commitIndex: 20 });
    expect(sendEntries(node, 'x', 20)).toMatchObject({ success: false });
    const request = new InstallSnapshotRequest({
      rpcHeader: headerOf('x'),
      snapshotVersion: 1,
      term: 1,
      lastLogIndex: 20,
      lastLogTerm: 1,
    });
    step(node, { kind: 'installSnapshot', request, requestID: 2 });
    expect(sendEntries(node, 'x', 20)).toMatchObject({ success: true });
  });

  it('requests the entire log if it is short, and no entries if it is fully compacted', () => {
    expect(sendEntries(member({ log: [1, 1] }), 'x', 2)).toMatchObject({
      success: false,
      lastLog: 0,
    });
    const snapshot = { index: 20, term: 1 };
    expect(sendEntries(member({ log: [], snapshot }), 'x', 20)).toMatchObject({ success: true });
  });
});

it('skips log comparison for a member leader, even after it removes itself', () => {
  const node = member();
  expect(sendEntries(node, 'b', 20)).toMatchObject({ success: true });
  node.configurations.latest = voters('a');
  expect(sendEntries(node, 'b', 21)).toMatchObject({ success: true });
});

describe('comparing resent entries', () => {
  const request = appendRequestFrom('x', { term: 1, entries: entries(19, 1, 1, 1) });

  it('reports a cluster mismatch if data differs at the same index and term', () => {
    const node = member();
    expect(entriesToCompare(node, request)).toEqual({ first: 19, last: 20 });
    expect(compareEntries(node, request, entries(19, 1, 1), 0)).toBeNull();
    expect(compareEntries(node, request, entries(19, 1, 2), 0)).toBeNull();
    const foreign = { ...entry(20, 1), data: new Uint8Array(3) };
    const error = compareEntries(node, request, [entry(19, 1), foreign], 0);
    expect(error).toMatchObject({ code: 'ERR_CLUSTER_MISMATCH' });
    expect(error?.message).toMatch(/^entry 20 of term 1 differs between server "x" at x:1 and/);
  });

  it("skips a member's first entry, which each founder writes itself", () => {
    const from = (id: string) => appendRequestFrom(id, { term: 1, entries: entries(1, 1, 1) });
    expect(entriesToCompare(member(), from('b'))).toEqual({ first: 2, last: 2 });
    expect(entriesToCompare(member(), from('x'))).toEqual({ first: 1, last: 2 });
  });

  it.each([
    ['another order', encodeConfiguration(voters('b', 'a')), false],
    ['other members', encodeConfiguration(voters('a', 'c')), true],
    ['malformed members', Uint8Array.of(0xc1), true],
  ])("judges an unlisted leader's first entry with %s", (_, data, isForeign) => {
    const first = { ...entry(1, 1), type: LogType.LogConfiguration };
    const sent = appendRequestFrom('x', { term: 1, entries: [{ ...first, data }] });
    const own = { ...first, data: encodeConfiguration(voters('a', 'b')) };
    expect(compareEntries(member(), sent, [own], 0) !== null).toBe(isForeign);
  });

  it('compares nothing if a listed member has the cluster ID, or no entries overlap', () => {
    const node = member();
    expect(entriesToCompare(node, appendRequestFrom('x', { entries: entries(21, 1) }))).toBeNull();
    expect(entriesToCompare(node, appendRequestFrom('x', {}))).toBeNull();
    node.clusterID = 'ours';
    const rpcHeader = { ...headerOf('b'), clusterID: new TextEncoder().encode('ours') };
    const known = new AppendEntriesRequest({ ...request, rpcHeader });
    expect(entriesToCompare(node, known)).toBeNull();
  });
});
