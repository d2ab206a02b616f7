import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  checkLease,
  effectsOfKind,
  entry,
  headerOf,
  markAppended,
  type NodeOptions,
  newLeader,
  newNode,
  peerOf,
  recordingLogger,
  server,
  singleEffect,
  step,
  stepPeerLoop,
  voters,
} from '../../../dev/fixtures/core.ts';
import { add, change, respondToProbe, runMainLoop } from '../../../dev/fixtures/new-server.ts';
import { utf8, utf8ToString } from '../../../internal/bytes.ts';
import {
  ConfigurationChangeCommand as Command,
  Configuration,
  ServerSuffrage,
} from '../../configuration.ts';
import { type Log, LogType } from '../../ports/log.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../ports/messages.ts';
import type { Effects } from '../shared/effect.ts';
import { type NodeState, setClusterID } from '../shared/node-state.ts';
import { requestSenderError } from '../validate/senders.ts';

const X = '0123456789abcdef';
const Y = 'fedcba9876543210';
/** What the fixture's random source generates. */
const NEW = '0000000000000000';
const MIGRATED = { log: [], snapshot: { index: 9, term: 1 } };
const FIRST_ENTRY = 10;

/** A leader whose log starts after a snapshot from Go. */
function migratedLeader(options: NodeOptions = {}): NodeState {
  const { node } = newLeader({ ...MIGRATED, ...options });
  settle(node, markAppended(node, FIRST_ENTRY));
  return node;
}

/** Runs the inputs that `out` posts, and those that they post. Returns the IDs that were appended. */
function settle(node: NodeState, out: Effects): string[] {
  const own = effectsOfKind(out, 'startAppend')
    .flatMap(({ entries }) => entries.map(({ data }) => utf8ToString(data)))
    .flatMap((text) => /^cluster-id=(.*)/.exec(text)?.[1] ?? []);
  const posted = effectsOfKind(out, 'post').flatMap(({ input }) => settle(node, step(node, input)));
  return [...own, ...posted];
}

/** Has a server accept the entries up to `index`. `clusterID` is '' if it needs one, null for Go. */
function answer(node: NodeState, id: string, clusterID: string | null, index = FIRST_ENTRY) {
  const peer = peerOf(node, id);
  const said = clusterID ? { clusterID: utf8(clusterID) } : { needsClusterID: clusterID === '' };
  const rpcHeader = { ...headerOf(id), ...said };
  const reply = new AppendEntriesResponse({ rpcHeader, term: 2, lastLog: index, success: true });
  const sent = { peer, epoch: peer.epoch, prevIndex: index, count: 0, commitIndex: 0, round: 0 };
  const times = { sentAtMs: 0, receivedAtMs: 0 };
  return settle(
    node,
    stepPeerLoop(node, { kind: 'appendReply', ...sent, ...times, outcome: { reply } }),
  );
}

describe('a leader without a cluster ID', () => {
  it.each([
    ['', '', [NEW]],
    ['', X, [X]],
    [X, X, [X]],
    [X, Y, []],
    ['', null, []],
    [X, null, []],
  ])('hears %j and %j, and proposes %j', (b, c, proposed) => {
    const node = migratedLeader();
    expect(answer(node, 'b', b)).toEqual([]);
    expect(answer(node, 'c', c)).toEqual(proposed);
    expect(answer(node, 'b', b)).toEqual([]);
  });

  it('proposes one at its first commit if it is the only member', () => {
    const { node } = newLeader({ ...MIGRATED, servers: voters('a') });
    expect(settle(node, markAppended(node, FIRST_ENTRY))).toEqual([NEW]);
  });

  it('waits for a nonvoter', () => {
    const servers = new Configuration([server('a'), server('b', ServerSuffrage.Nonvoter)]);
    const node = migratedLeader({ servers });
    expect(node.proposedClusterID).toBeNull();
    expect(answer(node, 'b', X)).toEqual([X]);
  });

  it('waits for a server that is being added', () => {
    const node = migratedLeader();
    answer(node, 'b', '');
    add(node, 'd');
    expect(answer(node, 'c', '')).toEqual([]);
  });

  it('ignores the answer of a member that may still receive an older proposal', () => {
    const node = migratedLeader();
    answer(node, 'b', '');
    expect(answer(node, 'c', '', FIRST_ENTRY - 1)).toEqual([]);
    expect(answer(node, 'c', '')).toEqual([NEW]);
  });

  it('waits until the removal of a silent member is committed', () => {
    const node = migratedLeader();
    answer(node, 'b', '');
    change(node, 'c', { command: Command.RemoveServer, serverAddress: '', skipsChecks: true });
    settle(node, markAppended(node, FIRST_ENTRY + 1));
    expect(answer(node, 'b', '')).toEqual([]);
    expect(answer(node, 'b', '', FIRST_ENTRY + 1)).toEqual([]);
    expect(answer(node, 'b', '', FIRST_ENTRY + 1)).toEqual([NEW]);
  });

  it('refuses a former member whose ID differs from the proposed one', () => {
    const node = migratedLeader();
    node.formerMembers.add({ id: 'd', address: 'd:1', removedAt: 5, held: null });
    answer(node, 'b', '');
    answer(node, 'c', '');
    const out = respondToProbe(node, add(node, 'd'), { lastLog: 5, clusterID: X });
    const { error } = singleEffect(runMainLoop(node, out), 'fail');
    expect(error.message).toContain('it has another cluster ID');
  });

  it('logs each reason to wait once, and warns when it takes an ID', () => {
    const { log, lines } = recordingLogger();
    const node = migratedLeader({ logger: log });
    const logged = (id: string, clusterID: string | null): string[] => {
      lines.length = 0;
      answer(node, id, clusterID);
      for (const ms of [1, 2]) checkLease(node, ms);
      return lines.map((line) => line.slice(0, 32));
    };
    expect(logged('b', X)).toEqual(['info: the cluster gets its ID on']);
    expect(logged('c', Y)).toEqual(['error: members report different ']);
    expect(logged('c', '')).toEqual(['warn: taking the cluster ID that']);
  });
});

it('repeats the ID once for a member that needs it, but not for a Go server', () => {
  const node = migratedLeader();
  setClusterID(node, X);
  expect(answer(node, 'b', null)).toEqual([]);
  expect(answer(node, 'c', '')).toEqual([X]);
  settle(node, markAppended(node, FIRST_ENTRY + 1));
  answer(node, 'b', null, FIRST_ENTRY + 1);
  expect([node.commitIndex, answer(node, 'c', '')]).toEqual([FIRST_ENTRY + 1, []]);
});

it('asks for an ID only while no entry of its log proposes one', () => {
  const node = newNode({ ...MIGRATED, id: 'b' });
  const asksAfter = (log: Log, leaderCommitIndex = 0) => {
    const position = { term: log.term, prevLogEntry: 9, prevLogTerm: 1, leaderCommitIndex };
    const request = appendRequestFrom('a', { ...position, entries: [log] });
    const out = step(node, { kind: 'appendEntries', request, requestID: 1 });
    return singleEffect(out, 'reply').reply.rpcHeader.needsClusterID === true;
  };
  const proposal = (term: number): Log => {
    return { ...entry(10, term), type: LogType.LogNoop, data: utf8(`cluster-id=${X}`) };
  };
  const asked = [entry(10, 2), proposal(3), entry(10, 4)].map((log) => asksAfter(log));
  expect([...asked, asksAfter(proposal(5), 10)]).toEqual([true, false, true, false]);
  expect(node.clusterID).toBe(X);
});

it('does not pass for a Go leader while its proposal is uncommitted', () => {
  const node = migratedLeader();
  answer(node, 'b', '');
  expect(answer(node, 'c', '')).toEqual([NEW]);
  const foreign = newNode({ id: 'b', servers: voters('b', 'x'), log: [1, 1] });
  setClusterID(foreign, Y);
  const heartbeat = new AppendEntriesRequest({ rpcHeader: node.self.header, term: 9 });
  expect(requestSenderError(foreign, heartbeat, 0)?.code).toBe('ERR_CLUSTER_MISMATCH');
  // As a follower, it must not ask the next leader for a second ID.
  const request = appendRequestFrom('b', { term: 9 });
  const out = step(node, { kind: 'appendEntries', request, requestID: 1 });
  expect(singleEffect(out, 'reply').reply.rpcHeader.needsClusterID).toBeUndefined();
});
