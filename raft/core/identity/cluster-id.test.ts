import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  commitWith,
  effectsOfKind,
  elect,
  entries,
  headerOf,
  kindsOf,
  newNode,
  recordingLogger,
  singleEffect,
  step,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import { encodeConfiguration } from '../../configuration-codec.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { AppendEntriesRequest, InstallSnapshotRequest } from '../../ports/messages.ts';
import type { NodeState } from '../shared/node-state.ts';
import { firstNoopData, recoveredClusterID } from './cluster-id.ts';

const X = '0123456789abcdef';
const Y = 'fedcba9876543210';

/** A leader's no-op that proposes a cluster ID. */
function clusterIDNoop(index: number, term: number, clusterID = X): Log {
  const [entry] = entries(index, term);
  if (entry === undefined) throw new Error('expected an entry');
  return { ...entry, type: LogType.LogNoop, data: utf8(`cluster-id=${clusterID}`) };
}

/** Returns the cluster ID in the node's RPC header. */
function headerClusterID(node: NodeState): string {
  return utf8ToString(node.self.header.clusterID ?? null);
}

/** Creates a follower that has received `logs` after entry 1, with the given commit index. */
function follower(logs: readonly Log[], leaderCommitIndex: number): NodeState {
  const node = newNode({ id: 'b' });
  const request = appendRequestFrom('a', {
    term: 2,
    prevLogEntry: 1,
    prevLogTerm: 1,
    entries: logs,
    leaderCommitIndex,
  });
  step(node, { kind: 'appendEntries', request, requestID: 1 });
  return node;
}

/** Installs a snapshot whose request header carries `clusterID` (omitted if empty). */
function install(node: NodeState, clusterID: string, lastLogIndex = 9) {
  const request = new InstallSnapshotRequest({
    rpcHeader: { ...headerOf('a'), ...(clusterID !== '' && { clusterID: utf8(clusterID) }) },
    snapshotVersion: 1,
    term: 3,
    lastLogIndex,
    lastLogTerm: 2,
    configuration: encodeConfiguration(voters('a', 'b')),
    configurationIndex: 1,
    size: 0,
  });
  const received = step(node, { kind: 'installSnapshot', request, requestID: 1 });
  return { received, out: step(node, { kind: 'snapshotReceived', error: null }) };
}

describe('cluster ID on the first leader', () => {
  it('proposes a cluster ID in the no-op and adopts it on commit', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ logger: log });
    const { out } = elect(node);
    const [noop] = singleEffect(out, 'startAppend').entries;
    expect(utf8ToString(noop?.data ?? null)).toBe('cluster-id=0000000000000000');
    expect([node.clusterID, headerClusterID(node)]).toEqual(['', '']);

    const committed = commitWith(node, 'b', 2);
    expect(kindsOf(committed)).toContain('persistClusterID');
    expect(kindsOf(committed).indexOf('persistClusterID')).toBeLessThan(
      kindsOf(committed).indexOf('apply'),
    );
    expect([node.clusterID, headerClusterID(node)]).toEqual([
      '0000000000000000',
      '0000000000000000',
    ]);
    expect(lines).toContain('info: server belongs to cluster');
  });

  it.each([
    ['the log has been compacted', { first: 4, log: [1, 1] }],
    ['there is a snapshot', { snapshot: { index: 1, term: 1 } }],
  ])('proposes no ID when %s, since a missing entry may contain one', (_, options) => {
    expect(firstNoopData(newNode(options))).toBeNull();
  });

  it('proposes no ID when the log already contains a proposal', () => {
    const node = follower([clusterIDNoop(2, 2)], 1);
    expect(firstNoopData(node)).toBeNull();
  });

  it('generates the ID from 64 random bits', () => {
    const draws = [0, 1 - Number.EPSILON, 0.5, 2 ** -32];
    const node = Object.assign(newNode(), { random: { next: () => draws.shift() ?? 0 } });
    expect(utf8ToString(firstNoopData(node))).toBe('cluster-id=00000000ffffffff');
    expect(utf8ToString(firstNoopData(node))).toBe('cluster-id=8000000000000001');
  });
});

describe('cluster ID on a follower', () => {
  it('adopts the cluster ID when its entry is committed, not before', () => {
    const logs = [clusterIDNoop(2, 2), ...entries(3, 2)];
    expect(follower(logs, 1).clusterID).toBe('');
    expect(follower(logs, 2).clusterID).toBe(X);
    expect(follower(logs, 3).clusterID).toBe(X);
  });

  it('discards a proposed ID when its entry is truncated', () => {
    const node = follower([clusterIDNoop(2, 2)], 1);
    const request = appendRequestFrom('c', {
      term: 3,
      prevLogEntry: 1,
      prevLogTerm: 1,
      entries: [clusterIDNoop(2, 3, Y)],
      leaderCommitIndex: 2,
    });
    step(node, { kind: 'appendEntries', request, requestID: 2 });
    expect(node.clusterID).toBe(Y);
  });

  it('does not adopt an ID from an AppendEntries header', () => {
    const node = newNode({ id: 'b' });
    const rpcHeader = { ...headerOf('a'), clusterID: utf8(Y) };
    const request = {
      ...appendRequestFrom('a', { term: 2 }),
      rpcHeader,
      getRPCHeader: () => rpcHeader,
    };
    step(node, { kind: 'appendEntries', request, requestID: 2 });
    expect(node).toMatchObject({ currentTerm: 2, clusterID: '', proposedClusterID: null });
  });

  it.each([
    [Y, Y],
    ['not an ID', ''],
  ])('takes the header %j with its first entries as the ID %j', (sent, adopted) => {
    const node = newNode({ id: 'b', log: [], servers: voters() });
    const rpcHeader = { ...headerOf('a'), clusterID: utf8(sent) };
    const receive = (logs: Log[]) => {
      const request = new AppendEntriesRequest({ rpcHeader, term: 2, entries: logs });
      step(node, { kind: 'appendEntries', request, requestID: 2 });
      return node.clusterID;
    };
    expect([receive([]), receive(entries(1, 1))]).toEqual(['', adopted]);
  });

  it('stores the ID before its first entries, so that no crash leaves them without it', () => {
    const node = newNode({ id: 'b', log: [], servers: voters() });
    const rpcHeader = { ...headerOf('a'), clusterID: utf8(Y) };
    const request = new AppendEntriesRequest({ rpcHeader, term: 2, entries: entries(1, 1) });
    const kinds = kindsOf(step(node, { kind: 'appendEntries', request, requestID: 2 }));
    const writes = ['persistHardState', 'persistClusterID', 'append'];
    expect(kinds.filter((kind) => writes.includes(kind))).toEqual(writes);
  });

  it('keeps its ID even if a later entry proposes another', () => {
    const node = follower([clusterIDNoop(2, 2), clusterIDNoop(3, 2, Y)], 3);
    expect(node).toMatchObject({ clusterID: X, proposedClusterID: null });
  });

  it.each([
    ['a Go leader’s no-op', { data: null }],
    ['a no-op with a malformed ID', { data: utf8('cluster-id=0123456789ABCDEF') }],
    ['a command', { type: LogType.LogCommand }],
  ])('finds no cluster ID in %s', (_, change) => {
    expect(follower([{ ...clusterIDNoop(2, 2), ...change }], 2).clusterID).toBe('');
  });
});

describe('cluster ID during InstallSnapshot', () => {
  it('adopts the sender’s cluster ID and stores it in the snapshot metadata', () => {
    const node = newNode({ id: 'b' });
    const { received, out } = install(node, X);
    expect(singleEffect(received, 'receiveSnapshot').clusterID).toBe(X);
    expect(singleEffect(out, 'persistClusterID')).toMatchObject({ clusterID: X });
    expect(node.clusterID).toBe(X);
  });

  it('keeps the local ID and stores it in the snapshot when a Go leader sends none', () => {
    const node = follower([clusterIDNoop(2, 2)], 2);
    const { received, out } = install(node, '');
    expect(singleEffect(received, 'receiveSnapshot').clusterID).toBe(X);
    expect([effectsOfKind(out, 'persistClusterID'), node.clusterID]).toEqual([[], X]);
  });

  it('adopts a proposed ID that the snapshot covers when the log is retained', () => {
    const node = follower([clusterIDNoop(2, 2), ...entries(3, 2, 2)], 1);
    install(node, '', 3);
    expect(node).toMatchObject({ clusterID: X, commitIndex: 3 });
  });

  it('discards a proposed ID when the snapshot replaces the log', () => {
    const node = follower([clusterIDNoop(2, 2)], 1);
    install(node, '');
    expect(node).toMatchObject({ clusterID: '', proposedClusterID: null });
  });
});

describe('recoveredClusterID', () => {
  const [ONE, TWO] = [voters('a'), voters('a', 'b')];
  const ofOne = recoveredClusterID(X, ONE, 5);
  const ofTwo = recoveredClusterID(X, TWO, 5);

  it('gives several servers the same ID, whatever their logs and earlier attempts', () => {
    expect(ofTwo).toMatch(/^[0-9a-f]{16}$/);
    for (const old of [X, ofOne, ofTwo]) {
      expect(recoveredClusterID(old, voters('b', 'a'), 9)).toBe(ofTwo);
    }
  });

  it('gives other recoveries IDs that differ even when abbreviated', () => {
    const afterLoss = recoveredClusterID(X, ONE, 5, true);
    const ids = [
      X,
      ofOne,
      ofTwo,
      afterLoss,
      recoveredClusterID(afterLoss, TWO, 5),
      recoveredClusterID(ofOne, ONE, 5),
      recoveredClusterID(X, voters('a', 'c'), 5),
      recoveredClusterID(X, voters('ab'), 5),
      recoveredClusterID(Y, TWO, 5),
      recoveredClusterID('', ONE, 5),
      recoveredClusterID('', ONE, 6),
    ];
    expect(new Set(ids.map((id) => id.slice(0, 8))).size).toBe(ids.length);
  });

  it('gives a cluster its first ID only if one server is recovered', () => {
    expect(recoveredClusterID('', ONE, 5)).toMatch(/^[0-9a-f]{16}$/);
    expect(recoveredClusterID('', TWO, 5)).toBe('');
  });
});
