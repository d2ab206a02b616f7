import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  campaign,
  configurationEntry,
  elect,
  entries,
  entry,
  headerOf,
  kindsOf,
  newNode,
  recordingLogger,
  singleEffect,
  step,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { encodeConfiguration, encodePeers } from '../../configuration-codec.ts';
import { InstallSnapshotRequest, InstallSnapshotResponse } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';

const REQUEST_ID = 7;
const two = voters('a', 'b');

/** A follower in term 3 whose log is [1 1 2 2 2], of which two are applied. */
function follower(options: Parameters<typeof newNode>[0] = {}): NodeState {
  const node = newNode({ log: [1, 1, 2, 2, 2], currentTerm: 3, commitIndex: 2, ...options });
  node.leaderAddress = 'b:1';
  node.leaderID = 'b';
  return node;
}

function install(node: NodeState, fields: object = {}, ms = 0): Effects {
  const request = new InstallSnapshotRequest({
    rpcHeader: headerOf('b'),
    snapshotVersion: 1,
    term: 3,
    lastLogIndex: 9,
    lastLogTerm: 3,
    configuration: encodeConfiguration(two),
    configurationIndex: 4,
    size: 100,
    ...fields,
  });
  return step(node, { kind: 'installSnapshot', request, requestID: REQUEST_ID }, ms);
}

/** Reports that the snapshot was received and restored. */
function complete(node: NodeState, ms = 0): Effects {
  return step(node, { kind: 'snapshotReceived', error: null }, ms);
}

const yes = { success: true, term: 3 };

describe('InstallSnapshot handler', () => {
  it('restores the snapshot, discards the log and then replies', () => {
    const { log, lines } = recordingLogger();
    const node = follower({ logger: log });
    expect(install(node).list).toEqual([
      {
        kind: 'receiveSnapshot',
        requestID: REQUEST_ID,
        version: 1,
        index: 9,
        term: 3,
        configuration: two,
        configurationIndex: 4,
        clusterID: '',
        size: 100,
      },
    ]);
    expect(node.lastApplied).toBe(2);
    const out = complete(node, 80);
    expect(out.list).toMatchObject([
      { kind: 'dropLog' },
      { kind: 'reply', requestID: REQUEST_ID, reply: yes },
    ]);
    expect(singleEffect(out, 'reply').reply).toBeInstanceOf(InstallSnapshotResponse);
    expect(node.terms.runs).toEqual([]);
    expect(node).toMatchObject({ snapshotIndex: 9, snapshotTerm: 3, lastContactMs: 80 });
    expect(node).toMatchObject({ commitIndex: 9, lastApplied: 9, installation: null });
    const latest = { latest: two, latestIndex: 4, committed: two, committedIndex: 4 };
    expect(node.configurations).toMatchObject(latest);
    expect(lines).toEqual([
      'info: removing all old logs from log store',
      'info: Installed remote snapshot',
    ]);
  });

  it('keeps later entries if the log contains the snapshot’s last entry', () => {
    const node = follower();
    install(node, { lastLogIndex: 4, lastLogTerm: 2 });
    const out = complete(node);
    expect(kindsOf(out)).toEqual(['compactLog', 'reply']);
    expect(singleEffect(out, 'compactLog').upTo).toBe(3);
    expect(node.terms.runs).toEqual([{ first: 4, last: 5, term: 2 }]);
    expect(node).toMatchObject({ snapshotIndex: 4, commitIndex: 4, lastApplied: 4 });
  });

  it('forgets where a server was seen under the replaced configuration', () => {
    const node = follower();
    const removed = { id: 'c', address: 'c:1' };
    node.addresses.recordSeenAt(removed, 'b:1');
    node.addresses.recordFailure(removed);
    install(node);
    complete(node);
    expect(node.addresses.of(removed)).toBe('c:1');
  });

  it('respects `trailingLogs` when compacting', () => {
    const node = follower({ config: { trailingLogs: 10 } });
    install(node, { lastLogIndex: 4, lastLogTerm: 2 });
    expect(kindsOf(complete(node))).toEqual(['reply']);
    expect(node.terms.firstIndex).toBe(1);
  });

  // Go: hashicorp/raft#697
  it('discards the log if it conflicts with the snapshot’s last entry', () => {
    const node = follower();
    install(node, { lastLogIndex: 4, lastLogTerm: 3 });
    expect(kindsOf(complete(node))).toEqual(['dropLog', 'reply']);
    const next = { term: 3, prevLogEntry: 4, prevLogTerm: 3, entries: entries(5, 3) };
    const out = step(node, {
      kind: 'appendEntries',
      request: appendRequestFrom('b', next),
      requestID: 8,
    });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ success: true });
  });

  it('drains and acknowledges an already applied snapshot without installing it', () => {
    const node = follower({ commitIndex: 4 });
    const out = install(node, { lastLogIndex: 4, lastLogTerm: 2 }, 60);
    expect(out.list).toMatchObject([
      { kind: 'drainSnapshot', requestID: REQUEST_ID },
      { kind: 'reply', requestID: REQUEST_ID, reply: yes },
    ]);
    expect(node).toMatchObject({ snapshotIndex: 0, lastContactMs: 60, installation: null });
  });

  it('replaces a conflicting uncommitted restore that has a higher index', () => {
    const node = newNode({ log: [], snapshot: { index: 50, term: 2 }, currentTerm: 3 });
    expect(kindsOf(install(node, { lastLogIndex: 9 }))).toContain('receiveSnapshot');
    complete(node);
    expect(node).toMatchObject({ snapshotIndex: 9, snapshotTerm: 3, lastApplied: 9 });
    expect(node.commitIndex).toBe(9);
    const same = newNode({ log: [], snapshot: { index: 50, term: 3 }, currentTerm: 3 });
    expect(kindsOf(install(same, { lastLogIndex: 9 }))).toContain('drainSnapshot');
  });

  it('leaves state unchanged if the transfer fails', () => {
    const node = follower();
    install(node);
    const error = new Error('short read');
    const out = step(node, { kind: 'snapshotReceived', error });
    expect(out.list).toEqual([{ kind: 'fail', requestID: REQUEST_ID, error }]);
    expect(node).toMatchObject({ snapshotIndex: 0, lastApplied: 2, installation: null });
    expect(node.terms.lastIndex).toBe(5);
    expect(step(node, { kind: 'snapshotReceived', error }).list).toEqual([]);
  });
});

describe('InstallSnapshot term handling', () => {
  it('rejects a stale term', () => {
    const { log, lines } = recordingLogger();
    const node = follower({ logger: log });
    const out = install(node, { term: 2, lastLogTerm: 2 });
    expect(out.list).toMatchObject([{ kind: 'reply', reply: { success: false, term: 3 } }]);
    expect(lines[0]).toMatch(/ignoring installSnapshot request with older term than current term/);
  });

  it('persists a newer term and follows the sender before receiving data', () => {
    const node = follower();
    const out = install(node, { term: 5, rpcHeader: headerOf('c') });
    expect(out.list).toMatchObject([
      { kind: 'observe', data: { leaderID: '' } },
      { kind: 'persistHardState', term: 5, vote: null },
      { kind: 'observe', data: { leaderID: 'c' } },
      { kind: 'receiveSnapshot', requestID: REQUEST_ID },
    ]);
  });

  it('makes a candidate in the same term step down', () => {
    const node = newNode({ config: { preVote: false } });
    campaign(node);
    install(node, { term: 2, lastLogTerm: 2 });
    expect(node).toMatchObject({ role: RaftState.Follower, leaderID: 'b' });
  });

  it('makes a leader step down on a newer term', () => {
    const node = newNode();
    elect(node);
    expect(kindsOf(install(node, { term: 5 }))).toContain('failInFlight');
  });
});

describe('InstallSnapshot validation', () => {
  it('decodes legacy peers for snapshot version 0', () => {
    const node = follower();
    const peers = encodePeers(two, node.self);
    const rpcHeader = { protocolVersion: 0, id: null, addr: null };
    const out = install(node, { snapshotVersion: 0, peers, rpcHeader, leader: utf8('b:1') });
    expect(singleEffect(out, 'receiveSnapshot')).toMatchObject({
      version: 1,
      configurationIndex: 9,
    });
    expect(singleEffect(out, 'receiveSnapshot').configuration.servers[0]?.id).toBe('a:1');
    expect(node.leaderAddress).toBe('b:1');
  });

  // Go: TestRaft_InstallSnapshot_InvalidPeers
  it.each([
    ['with an unknown version', { snapshotVersion: 2 }, 'unsupported snapshot version 2'],
    ['with a negative version', { snapshotVersion: -1 }, 'unsupported snapshot version -1'],
    [
      'with undecodable legacy peers',
      { snapshotVersion: 0, peers: utf8('x') },
      'failed to decode peers',
    ],
    ['with missing legacy peers', { snapshotVersion: 0, peers: null }, 'failed to decode peers'],
    ['with an undecodable configuration', { configuration: utf8('x') }, 'failed to decode conf'],
    ['with no configuration', { configuration: null }, 'failed to decode conf'],
    [
      'with a future lastLogTerm',
      { lastLogTerm: 4 },
      'invalid snapshot metadata from the leader of term 3',
    ],
    [
      'with a configuration past its last index',
      { configurationIndex: 10 },
      'invalid snapshot metadata',
    ],
    ['with last index 0', { lastLogIndex: 0, configurationIndex: 0 }, 'invalid snapshot metadata'],
    ['with a negative size', { size: -1 }, 'invalid snapshot metadata'],
  ])('fails a request %s', (_what, fields, message) => {
    const node = follower();
    const out = install(node, fields);
    const error = expect.objectContaining({ message: expect.stringContaining(message) });
    expect(out.list).toEqual([{ kind: 'fail', requestID: REQUEST_ID, error }]);
    expect(node).toMatchObject({ installation: null, currentTerm: 3, lastApplied: 2 });
  });
});

describe('configurations after InstallSnapshot', () => {
  const four = voters('a', 'b', 'c', 'd');
  const five = voters('a', 'b', 'c', 'd', 'e');

  /** Creates a follower with configuration entries at 6 and 8, both beyond its commit index. */
  function ahead(): NodeState {
    const node = follower();
    const added = [configurationEntry(6, 3, four), entry(7, 3), configurationEntry(8, 3, five)];
    const fields = { term: 3, prevLogEntry: 5, prevLogTerm: 2, entries: added };
    step(node, { kind: 'appendEntries', request: appendRequestFrom('b', fields), requestID: 8 });
    return node;
  }

  it('keeps configurations from entries after the snapshot', () => {
    const node = ahead();
    install(node, { lastLogIndex: 5, lastLogTerm: 2, configurationIndex: 1 });
    complete(node);
    const kept = { latest: five, latestIndex: 8, committed: four, committedIndex: 6 };
    expect(node.configurations).toMatchObject(kept);
    const fields = { term: 4, prevLogEntry: 7, prevLogTerm: 3, entries: entries(8, 4) };
    step(node, { kind: 'appendEntries', request: appendRequestFrom('c', fields), requestID: 8 });
    expect(node.configurations).toMatchObject({ latest: four, latestIndex: 6 });
  });

  it('commits the snapshot’s configuration and keeps a later one as the latest', () => {
    const node = ahead();
    install(node, {
      lastLogIndex: 7,
      lastLogTerm: 3,
      configurationIndex: 6,
      configuration: encodeConfiguration(four),
    });
    complete(node);
    expect(node.configurations).toMatchObject({
      latestIndex: 8,
      committedIndex: 6,
      committed: four,
    });
  });

  it('uses the snapshot’s configuration when it covers all configuration entries', () => {
    const node = ahead();
    install(node, {
      lastLogIndex: 8,
      lastLogTerm: 3,
      configurationIndex: 8,
      configuration: encodeConfiguration(five),
    });
    complete(node);
    expect(node.configurations).toMatchObject({
      latestIndex: 8,
      committedIndex: 8,
      committed: five,
    });
  });

  it('discards configurations along with a conflicting log', () => {
    const node = ahead();
    install(node, { term: 4, lastLogIndex: 7, lastLogTerm: 4, configurationIndex: 1 });
    complete(node);
    expect(node.configurations).toMatchObject({ latestIndex: 1, latest: two, committedIndex: 1 });
  });
});
