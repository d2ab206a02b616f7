import { describe, expect, it } from 'vitest';
import {
  appendRequestFrom,
  campaign,
  configurationEntry,
  effectsOfKind,
  entries,
  headerOf,
  kindsOf,
  newNode,
  receiveTimeoutNow,
  recordingLogger,
  singleEffect,
  step,
  voters,
} from '../../../dev/fixtures/core.ts';
import { Configuration } from '../../configuration.ts';
import { encodeConfiguration } from '../../configuration-codec.ts';
import { InstallSnapshotRequest } from '../../ports/messages.ts';
import { RaftState } from '../../state.ts';
import type { Effects } from '../shared/effect.ts';
import { lastEntryOf, type NodeState } from '../shared/node-state.ts';
import { isReplaying } from './campaign-guard.ts';

/** The first entry of a cluster that server a bootstrapped alone. */
const alone = configurationEntry(1, 1, voters('a'));

function emptyNode(options: Parameters<typeof newNode>[0] = {}): NodeState {
  return newNode({ log: [], servers: new Configuration(), ...options });
}

function receive(node: NodeState, fields: Parameters<typeof appendRequestFrom>[1]): Effects {
  const request = appendRequestFrom('b', fields);
  return step(node, { kind: 'appendEntries', request, requestID: 1 });
}

/** Delivers entries with these terms that continue the node's log. */
function append(node: NodeState, term: number, commitIndex: number, ...terms: number[]): Effects {
  const last = lastEntryOf(node);
  return receive(node, {
    term,
    leaderCommitIndex: commitIndex,
    prevLogEntry: last.index,
    prevLogTerm: last.term,
    entries: entries(last.index + 1, ...terms),
  });
}

/** Installs a snapshot at index 5 of term 3, in which server a is the only voter. */
function install(node: NodeState, term: number): Effects {
  const request = new InstallSnapshotRequest({
    rpcHeader: headerOf('b'),
    snapshotVersion: 1,
    term,
    lastLogIndex: 5,
    lastLogTerm: 3,
    configuration: encodeConfiguration(voters('a')),
    configurationIndex: 1,
    size: 100,
  });
  const out = step(node, { kind: 'installSnapshot', request, requestID: 1 });
  step(node, { kind: 'snapshotReceived', error: null });
  return out;
}

const guardsOf = (out: Effects) =>
  effectsOfKind(out, 'persistCampaignGuard').map(({ guard }) => guard);

describe('a server that started empty', () => {
  it('persists the guard before its first entries', () => {
    const out = receive(emptyNode(), { term: 3, leaderCommitIndex: 7, entries: [alone] });
    expect(guardsOf(out)).toEqual([{ term: 3, commitIndex: 7 }]);
    const kinds = kindsOf(out);
    expect(kinds.indexOf('persistCampaignGuard')).toBeLessThan(kinds.indexOf('append'));
  });

  it('persists the guard before its first snapshot', () => {
    const out = install(emptyNode(), 4);
    expect(guardsOf(out)).toEqual([{ term: 4, commitIndex: null }]);
    const kinds = kindsOf(out);
    expect(kinds.indexOf('persistCampaignGuard')).toBeLessThan(kinds.indexOf('receiveSnapshot'));
  });

  it('rejects both a timeout and a transfer as a reason to campaign while it replays', () => {
    const { log, lines } = recordingLogger();
    const node = emptyNode({ logger: log });
    receive(node, { term: 3, leaderCommitIndex: 7, entries: [alone] });
    const reason = 'still catching up after joining with an empty log, aborting election';
    expect(singleEffect(receiveTimeoutNow(node), 'fail').error.message).toContain(reason);
    campaign(node, 5000);
    expect(node.role).toBe(RaftState.Follower);
    expect(lines).toContain(`warn: ${reason}`);
  });

  it('says once that it is catching up, even if it timed out while it was empty', () => {
    const { log, lines } = recordingLogger();
    const node = emptyNode({ logger: log });
    campaign(node, 5000);
    receive(node, { term: 3, leaderCommitIndex: 7, entries: [alone] });
    for (const nowMs of [10_000, 15_000]) campaign(node, nowMs);
    expect(lines.filter((line) => line.includes('still catching up'))).toHaveLength(1);
  });

  it('waits for an entry of the leader’s term if the leader reports a commit index of 0', () => {
    const node = emptyNode();
    receive(node, { term: 3, leaderCommitIndex: 0, entries: [alone] });
    append(node, 3, 0, 2, 2);
    expect(isReplaying(node)).toBe(true);
    append(node, 3, 0, 3);
    campaign(node, 5000);
    expect(node.role).not.toBe(RaftState.Follower);
  });

  it('waits for the commit index if it was removed during the leader’s term', () => {
    const node = emptyNode();
    receive(node, { term: 3, leaderCommitIndex: 4, entries: [alone] });
    append(node, 3, 4, 3, 3);
    expect(isReplaying(node)).toBe(true);
    append(node, 3, 4, 3);
    expect(isReplaying(node)).toBe(false);
  });

  it.each([
    ['does not campaign after a restart if it was removed before it joined', 2, false],
    ['campaigns after a restart if a later removal may be uncommitted', 1, true],
  ])('%s', (_title, commitIndex, campaigns) => {
    const node = emptyNode();
    const joined = configurationEntry(1, 3, voters('a', 'b'));
    const removed = configurationEntry(2, 3, voters('b'));
    // A restart keeps the log and the guard, but not the commit index.
    receive(node, { term: 3, leaderCommitIndex: 0, entries: [joined, removed] });
    node.campaignGuard = { term: 3, commitIndex };
    campaign(node, 5000);
    expect(node.role !== RaftState.Follower).toBe(campaigns);
  });

  it('does not chase a commit index that keeps advancing', () => {
    const node = emptyNode();
    receive(node, { term: 3, leaderCommitIndex: 3, entries: [alone] });
    expect(guardsOf(append(node, 3, 100, 3))).toEqual([]);
    expect(guardsOf(append(node, 3, 200, 3))).toEqual([]);
    expect(isReplaying(node)).toBe(false);
  });

  it('learns the commit index after a snapshot, but not from a heartbeat', () => {
    const node = emptyNode();
    install(node, 3);
    expect(guardsOf(receive(node, { term: 3 }))).toEqual([]);
    expect(isReplaying(node)).toBe(true);
    expect(guardsOf(append(node, 3, 7, 3))).toEqual([{ term: 3, commitIndex: 7 }]);
    expect(isReplaying(node)).toBe(true);
    append(node, 3, 7, 3);
    expect(isReplaying(node)).toBe(false);
  });

  it('needs no new entry after a snapshot from an idle leader', () => {
    const node = emptyNode();
    install(node, 3);
    append(node, 3, 5);
    expect(isReplaying(node)).toBe(false);
  });

  it('raises the guard if a newer leader continues the replay', () => {
    const node = emptyNode();
    receive(node, { term: 2, leaderCommitIndex: 2, entries: [alone] });
    expect(guardsOf(append(node, 5, 9, 2, 3))).toEqual([{ term: 5, commitIndex: 9 }]);
    expect(isReplaying(node)).toBe(true);
  });

  it('stores no guard for a leader that sends it no data', () => {
    const node = emptyNode();
    const probe = { term: 3, prevLogEntry: 9000, prevLogTerm: 3, leaderCommitIndex: 9000 };
    expect(guardsOf(receive(node, probe))).toEqual([]);
    expect(guardsOf(receive(node, { term: 3, leaderCommitIndex: 9000 }))).toEqual([]);
  });

  it('stays eligible under later leaders once it has caught up', () => {
    const node = emptyNode();
    receive(node, { term: 2, leaderCommitIndex: 2, entries: [alone, ...entries(2, 2)] });
    expect(guardsOf(append(node, 3, 50, 2))).toEqual([]);
    expect(guardsOf(install(node, 4))).toEqual([]);
    expect(isReplaying(node)).toBe(false);
  });
});

describe('a bootstrapped server', () => {
  it('gets no guard, however far it lags', () => {
    const node = newNode();
    expect(guardsOf(append(node, 3, 50, 1))).toEqual([]);
    expect(guardsOf(install(node, 4))).toEqual([]);
    expect(guardsOf(append(node, 4, 50, 3))).toEqual([]);
    expect(isReplaying(node)).toBe(false);
  });
});
