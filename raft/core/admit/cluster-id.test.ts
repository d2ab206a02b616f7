import { describe, expect, it } from 'vitest';
import {
  appendBy,
  commitWith,
  elect,
  entries,
  headerOf,
  kindsOf,
  newNode,
  only,
  recordingLogger,
  step,
  theOnly,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import { encodeConfiguration } from '../../configuration-codec.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { InstallSnapshotRequest } from '../../ports/messages.ts';
import type { NodeState } from '../node-state.ts';
import { firstNoopData, recoveredClusterID } from './cluster-id.ts';

const X = '0123456789abcdef';
const Y = 'fedcba9876543210';

/** A leader's no-op that proposes a cluster ID. */
function founding(index: number, term: number, clusterID = X): Log {
  const [entry] = entries(index, term);
  if (entry === undefined) throw new Error('expected an entry');
  return { ...entry, type: LogType.LogNoop, data: utf8(`cluster-id=${clusterID}`) };
}

/** What a node says of its cluster in its header. */
function named(node: NodeState): string {
  return utf8ToString(node.self.header.clusterID ?? null);
}

/** A follower that was given `logs` behind entry 1, and told how far they are committed. */
function follower(logs: readonly Log[], leaderCommitIndex: number): NodeState {
  const node = newNode({ id: 'b' });
  const request = appendBy('a', {
    term: 2,
    prevLogEntry: 1,
    prevLogTerm: 1,
    entries: logs,
    leaderCommitIndex,
  });
  step(node, { kind: 'appendEntries', request, requestID: 1 });
  return node;
}

/** Installs a snapshot whose sender names `clusterID`, or none. */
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

describe('the first leader of a cluster', () => {
  it('writes a cluster ID into its no-op, and adopts it when that is committed', () => {
    const { log, lines } = recordingLogger();
    const node = newNode({ logger: log });
    const { out } = elect(node);
    const [noop] = theOnly(out, 'startAppend').entries;
    expect(utf8ToString(noop?.data ?? null)).toBe('cluster-id=0000000000000000');
    expect([node.clusterID, named(node)]).toEqual(['', '']);

    const committed = commitWith(node, 'b', 2);
    expect(kindsOf(committed)).toContain('persistClusterID');
    expect(kindsOf(committed).indexOf('persistClusterID')).toBeLessThan(
      kindsOf(committed).indexOf('apply'),
    );
    expect([node.clusterID, named(node)]).toEqual(['0000000000000000', '0000000000000000']);
    expect(lines).toContain('info: server belongs to cluster');
  });

  it.each([
    ['its log begins later', { first: 4, log: [1, 1] }],
    ['there is a snapshot', { snapshot: { index: 1, term: 1 } }],
  ])('writes none when %s: an entry that it does not have may hold one', (_, options) => {
    expect(firstNoopData(newNode(options))).toBeNull();
  });

  it('writes none when an entry of its log proposes one already', () => {
    const node = follower([founding(2, 2)], 1);
    expect(firstNoopData(node)).toBeNull();
  });

  it('draws 64 bits, so that two clusters hardly ever have the same', () => {
    const draws = [0, 1 - Number.EPSILON, 0.5, 2 ** -32];
    const node = Object.assign(newNode(), { random: { next: () => draws.shift() ?? 0 } });
    expect(utf8ToString(firstNoopData(node))).toBe('cluster-id=00000000ffffffff');
    expect(utf8ToString(firstNoopData(node))).toBe('cluster-id=8000000000000001');
  });
});

describe('a follower', () => {
  it('adopts the cluster ID when its entry is committed, not before', () => {
    const logs = [founding(2, 2), ...entries(3, 2)];
    expect(follower(logs, 1).clusterID).toBe('');
    expect(follower(logs, 2).clusterID).toBe(X);
    expect(follower(logs, 3).clusterID).toBe(X);
  });

  it('forgets one whose entry is truncated', () => {
    const node = follower([founding(2, 2)], 1);
    const request = appendBy('c', {
      term: 3,
      prevLogEntry: 1,
      prevLogTerm: 1,
      entries: [founding(2, 3, Y)],
      leaderCommitIndex: 2,
    });
    step(node, { kind: 'appendEntries', request, requestID: 2 });
    expect(node.clusterID).toBe(Y);
  });

  it('adopts none from a header, which may come from an unknown server', () => {
    const node = newNode({ id: 'b' });
    const rpcHeader = { ...headerOf('a'), clusterID: utf8(Y) };
    const request = { ...appendBy('a', { term: 2 }), rpcHeader, getRPCHeader: () => rpcHeader };
    step(node, { kind: 'appendEntries', request, requestID: 2 });
    expect(node).toMatchObject({ currentTerm: 2, clusterID: '', proposedClusterID: null });
  });

  it('keeps its ID even if a later entry proposes another', () => {
    const node = follower([founding(2, 2), founding(3, 2, Y)], 3);
    expect(node).toMatchObject({ clusterID: X, proposedClusterID: null });
  });

  it.each([
    ['a no-op of a Go leader', { data: null }],
    ['a no-op that says something else', { data: utf8('cluster-id=0123456789ABCDEF') }],
    ['a command', { type: LogType.LogCommand }],
  ])('sees no cluster ID in %s', (_, change) => {
    expect(follower([{ ...founding(2, 2), ...change }], 2).clusterID).toBe('');
  });
});

describe('a snapshot', () => {
  it('brings the cluster ID that its sender names, into its metadata too', () => {
    const node = newNode({ id: 'b' });
    const { received, out } = install(node, X);
    expect(theOnly(received, 'receiveSnapshot').clusterID).toBe(X);
    expect(theOnly(out, 'persistClusterID')).toMatchObject({ clusterID: X });
    expect(node.clusterID).toBe(X);
  });

  it('of a Go leader leaves the cluster ID as it is, and is stored with it', () => {
    const node = follower([founding(2, 2)], 2);
    const { received, out } = install(node, '');
    expect(theOnly(received, 'receiveSnapshot').clusterID).toBe(X);
    expect([only(out, 'persistClusterID'), node.clusterID]).toEqual([[], X]);
  });

  it('commits the entries that it covers, when the log goes on behind it', () => {
    const node = follower([founding(2, 2), ...entries(3, 2, 2)], 1);
    install(node, '', 3);
    expect(node).toMatchObject({ clusterID: X, commitIndex: 3 });
  });

  it('that does not fit the log ends what the log proposed', () => {
    const node = follower([founding(2, 2)], 1);
    install(node, '');
    expect(node).toMatchObject({ clusterID: '', proposedClusterID: null });
  });
});

describe('a recovered cluster', () => {
  it('has an ID of its own, the same for all that were recovered with these servers', () => {
    const ofTwo = recoveredClusterID(X, voters('a', 'b'));
    expect(ofTwo).toMatch(/^[0-9a-f]{16}$/);
    expect(recoveredClusterID(X, voters('b', 'a'))).toBe(ofTwo);
    const others = [
      recoveredClusterID(X, voters('a')),
      recoveredClusterID(X, voters('a', 'c')),
      recoveredClusterID(X, voters('ab')),
      recoveredClusterID(Y, voters('a', 'b')),
      recoveredClusterID(ofTwo, voters('a', 'b')),
    ];
    expect(new Set([X, ofTwo, ...others]).size).toBe(7);
  });

  it('has none when it had none', () => {
    expect(recoveredClusterID('', voters('a'))).toBe('');
  });
});
