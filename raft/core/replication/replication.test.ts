import { describe, expect, it } from 'vitest';
import {
  appendReplied,
  command,
  completeSend,
  effectsOfKind,
  elect,
  kindsOf,
  markAppended,
  newLeader,
  newNode,
  peerOf,
  peerTimersOf,
  recordingLogger,
  runPosted,
  singleEffect,
  step,
  stepPeerLoop,
} from '../../../dev/fixtures/core.ts';
import { InstallSnapshotResponse } from '../../ports/messages.ts';
import type { EffectOf, Effects } from '../shared/effect.ts';
import type { NodeState } from '../shared/node-state.ts';
import type { Progress } from '../shared/state-parts.ts';
import { TermIndex } from '../shared/term-index.ts';

/** Creates a leader of {a, b, c} whose first request to b, the no-op after `log`, is in flight. */
function leader(options: Parameters<typeof newNode>[0] = {}) {
  const { log, lines } = recordingLogger();
  const node = newNode({ logger: log, ...options });
  const { out, leadership } = elect(node);
  const peer = peerOf(node, 'b');
  const first = requestTo(out, peer);
  completeSend(node, first);
  lines.length = 0;
  return { node, leadership, peer, first, lines };
}

/** The request to one peer. */
function requestTo(out: Effects, peer: Progress): EffectOf<'sendAppend'> {
  const found = effectsOfKind(out, 'sendAppend').filter((effect) => effect.peer === peer);
  if (found[0] === undefined || found.length > 1)
    throw new Error(`expected one, got ${found.length}`);
  return found[0];
}

function propose(node: NodeState, count = 1): Effects {
  return step(node, { kind: 'propose', proposals: new Array(count).fill(command) });
}

/** A leader whose peer b has acknowledged the no-op, so that it pipelines. */
function pipelining(options: Parameters<typeof newNode>[0] = {}) {
  const all = leader(options);
  appendReplied(all.node, all.first, {});
  return all;
}

describe('replication in probe state', () => {
  it('sends one request at a time', () => {
    const { node, peer } = leader();
    expect(peer).toMatchObject({ state: 'probe', inFlight: 1, nextIndex: 2, sendIndex: 3 });
    expect(effectsOfKind(propose(node), 'sendAppend')).toEqual([]);
  });

  it('switches to pipelining after a successful reply', () => {
    const { node, peer, first } = leader();
    const out = appendReplied(node, first, {}, 20);
    expect(out.list).toEqual([]);
    expect(peer).toMatchObject({ state: 'pipeline', matchIndex: 2, nextIndex: 3, inFlight: 0 });
    expect(peer).toMatchObject({ lastContactMs: 20, confirmedRound: first.round });
    const one = requestTo(propose(node), peer);
    expect(one).toMatchObject({ prevIndex: 2, prevTerm: 2, first: 3, last: 3, pipelined: true });
    completeSend(node, one);
    const two = requestTo(propose(node), peer);
    expect(two).toMatchObject({ prevIndex: 3, first: 4, last: 4, pipelined: true });
  });

  it('limits each request to maxAppendEntries', () => {
    const { node, peer, first } = leader({ log: [1, 1, 1, 1, 1, 1, 1, 1] });
    const out = appendReplied(node, first, { success: false, lastLog: 0, noRetryBackoff: true });
    const second = requestTo(out, peer);
    expect(second).toMatchObject({ prevIndex: 0, prevTerm: 0, first: 1, last: 4 });
    completeSend(node, second);
    expect(requestTo(appendReplied(node, second, {}), peer)).toMatchObject({
      prevIndex: 4,
      first: 5,
      last: 8,
    });
  });

  it('sends the remainder when the sender sent only part of a batch', () => {
    const { node, peer } = pipelining();
    const asked = requestTo(propose(node, 3), peer);
    const { epoch } = asked;
    stepPeerLoop(node, { kind: 'appendSent', peer, epoch, count: 2 });
    const out = stepPeerLoop(node, { kind: 'senderReady', peer, epoch });
    expect(requestTo(out, peer)).toMatchObject({ prevIndex: 4, first: 5, last: 5 });
  });
});

describe('replication after a rejection', () => {
  const long = { log: [1, 1, 1, 1, 1, 1] };

  it.each([
    ['from one entry earlier if the follower’s log is longer', 9, 6],
    ['from the end of the follower’s log if it is shorter', 3, 4],
    ['from index 1 if the follower’s log is empty', 0, 1],
  ])('retries immediately %s', (_what, lastLog, next) => {
    const { node, peer, first, lines } = leader(long);
    const out = appendReplied(node, first, { success: false, lastLog, noRetryBackoff: true });
    expect(requestTo(out, peer)).toMatchObject({ first: next, prevIndex: next - 1, epoch: 1 });
    expect(peer).toMatchObject({ nextIndex: next, failures: 0, matchIndex: 0, confirmedRound: 0 });
    expect(lines).toEqual(['warn: appendEntries rejected, sending older logs']);
  });

  it('backs off unless noRetryBackoff is set', () => {
    const { node, peer, first } = leader(long);
    const out = appendReplied(node, first, { success: false, lastLog: 3 });
    expect(out.list).toEqual([]);
    expect(peerTimersOf(out, peer)).toEqual(['retry=10']);
    expect(peer).toMatchObject({ backingOff: true, failures: 1, nextIndex: 4 });
  });

  it('never lowers the next index below 1', () => {
    const { node, peer, first } = leader({ log: [1] });
    const again = requestTo(
      appendReplied(node, first, { success: false, lastLog: 0, noRetryBackoff: true }),
      peer,
    );
    expect(again).toMatchObject({ prevIndex: 0, first: 1 });
    completeSend(node, again);
    const out = appendReplied(node, again, { success: false, lastLog: 0, noRetryBackoff: true });
    expect(requestTo(out, peer)).toMatchObject({ prevIndex: 0, first: 1 });
  });

  it('stops pipelining and ignores the other in-flight replies', () => {
    const { node, peer } = pipelining();
    const one = requestTo(propose(node), peer);
    completeSend(node, one);
    const two = requestTo(propose(node), peer);
    completeSend(node, two);
    const out = appendReplied(node, one, { success: false, lastLog: 2, noRetryBackoff: true });
    expect(kindsOf(out)).toEqual(['closePipeline', 'sendAppend']);
    expect(requestTo(out, peer)).toMatchObject({ first: 2, epoch: 1, pipelined: false });
    expect(appendReplied(node, two, {}, 60).list).toEqual([]);
    expect(peer).toMatchObject({ inFlight: 0, matchIndex: 2, nextIndex: 2, lastContactMs: 60 });
  });
});

describe('an AppendEntries reply with a newer term', () => {
  it('makes the leader step down via the main loop, even if the reply is stale', () => {
    for (const stale of [{}, { epoch: -1 }]) {
      const { node, leadership, first } = leader();
      const input = { kind: 'newerTerm', leadership, term: 7 };
      const out = appendReplied(node, { ...first, ...stale }, { success: false, term: 7 });
      expect(out.list).toEqual([{ kind: 'post', input }]);
    }
  });
});

describe('replication to an unreachable peer', () => {
  const lost = { error: new Error('unreachable') };

  function failing(node: NodeState, request: EffectOf<'sendAppend'>): Effects {
    const { peer, epoch, round, prevIndex } = request;
    const input = { kind: 'appendReply', peer, epoch, round, prevIndex } as const;
    const more = { count: 1, commitIndex: 0, sentAtMs: 90, receivedAtMs: 90, outcome: lost };
    return stepPeerLoop(node, { ...input, ...more });
  }

  function retried(node: NodeState, peer: Progress, out: Effects): EffectOf<'sendAppend'> {
    expect(out.list.filter(({ kind }) => kind !== 'closePipeline')).toEqual([]);
    expect(out.timers.some((timer) => 'peer' in timer)).toBe(true);
    return requestTo(stepPeerLoop(node, { kind: 'peerTimer', peer, timer: 'retry' }), peer);
  }

  it('retries with exponential backoff capped at about ten seconds', () => {
    const { node, peer, first } = leader();
    const pauses: string[] = [];
    let request = first;
    for (let failures = 0; failures < 14; failures += 1) {
      const out = failing(node, request);
      pauses.push(...peerTimersOf(out, peer));
      request = retried(node, peer, out);
      completeSend(node, request);
    }
    const delays = [10, 10, 20, 40, 80, 160, 320, 640, 1280, 2560, 5120, 10_240, 10_240, 10_240];
    expect(pauses).toEqual(delays.map((delayMs) => `retry=${delayMs}`));
    expect(peer.lastContactMs).toBe(0);
    appendReplied(node, request, {});
    expect(peer).toMatchObject({ failures: 0, state: 'pipeline', matchIndex: 2 });
  });

  it('sends no entries during backoff', () => {
    const { node, peer, first } = leader();
    failing(node, first);
    expect(effectsOfKind(propose(node), 'sendAppend').map((effect) => effect.peer)).not.toContain(
      peer,
    );
    const commit = { kind: 'peerTimer', peer, timer: 'commit' } as const;
    expect(stepPeerLoop(node, commit).list).toEqual([]);
  });

  it('resumes after the last acknowledged entry when the pipeline fails', () => {
    const { node, peer } = pipelining();
    const one = requestTo(propose(node), peer);
    completeSend(node, one);
    completeSend(node, requestTo(propose(node), peer));
    const out = failing(node, one);
    expect(kindsOf(out)).toEqual(['closePipeline']);
    expect(retried(node, peer, out)).toMatchObject({
      first: 3,
      last: 4,
      epoch: 1,
      pipelined: false,
    });
    expect(failing(node, one)).toMatchObject({ list: [], timers: [] });
  });

  it('backs off and retries when a request cannot be sent', () => {
    const { node, peer } = pipelining();
    const request = requestTo(propose(node), peer);
    const failed = { kind: 'sendFailed', peer, epoch: 0, error: lost.error } as const;
    const out = stepPeerLoop(node, failed);
    expect(peerTimersOf(out, peer)).toEqual(['retry=10']);
    expect(retried(node, peer, out)).toMatchObject({ first: request.first, epoch: 1 });
    expect(stepPeerLoop(node, failed)).toMatchObject({ list: [], timers: [] });
  });
});

describe('replication flow control', () => {
  it('sends pending entries once the sender is ready, ignoring stale sender events', () => {
    const { node, peer } = pipelining();
    const one = requestTo(propose(node), peer);
    expect(effectsOfKind(propose(node, 2), 'sendAppend').filter((e) => e.peer === peer)).toEqual(
      [],
    );
    const out = completeSend(node, one);
    expect(requestTo(out, peer)).toMatchObject({ first: 4, last: 5 });
    const stale = { peer, epoch: -1 };
    stepPeerLoop(node, { kind: 'appendSent', ...stale, count: 9 });
    expect(peer).toMatchObject({ inFlight: 1, sendIndex: 4, sending: true });
    expect(stepPeerLoop(node, { kind: 'senderReady', ...stale }).list).toEqual([]);
    expect(stepPeerLoop(node, { kind: 'entriesUnavailable', ...stale }).list).toEqual([]);
  });

  it('never exceeds maxInFlight', () => {
    const { node, peer } = pipelining();
    for (let i = 0; i < node.config.maxInFlight; i += 1)
      completeSend(node, requestTo(propose(node), peer));
    expect(peer.inFlight).toBe(node.config.maxInFlight);
    expect(effectsOfKind(propose(node), 'sendAppend').filter((e) => e.peer === peer)).toEqual([]);
  });

  it('sends one request at a time if the transport cannot pipeline', () => {
    const { node, peer } = pipelining();
    stepPeerLoop(node, { kind: 'pipelineUnsupported', peer });
    const one = requestTo(propose(node), peer);
    expect(one.pipelined).toBe(false);
    completeSend(node, one);
    expect(effectsOfKind(propose(node), 'sendAppend').filter((e) => e.peer === peer)).toEqual([]);
    expect(requestTo(appendReplied(node, one, {}), peer)).toMatchObject({
      first: 4,
      pipelined: false,
    });
  });
});

describe('replication to a caught-up peer', () => {
  it('sends the commit index immediately with eagerCommit', () => {
    const { node, peer, first } = leader({ config: { eagerCommit: true } });
    markAppended(node, 2);
    const out = runPosted(node, appendReplied(node, first, {}));
    expect(requestTo(out, peer)).toMatchObject({ first: 3, last: 2, commitIndex: 2 });
  });

  it('sends the commit index in an empty request when the commit timer fires', () => {
    const { node, peer } = pipelining();
    node.commitIndex = 2;
    node.lastApplied = 2;
    const fire = { kind: 'peerTimer', peer, timer: 'commit' } as const;
    const out = stepPeerLoop(node, fire);
    expect(requestTo(out, peer)).toMatchObject({ prevIndex: 2, first: 3, last: 2, commitIndex: 2 });
    expect(peerTimersOf(out, peer).at(-1)).toBe('commit=50');
    completeSend(node, requestTo(out, peer));
    const again = stepPeerLoop(node, fire);
    // As in Go, the next one does not wait for the reply.
    expect(requestTo(again, peer)).toMatchObject({ first: 3, last: 2, pipelined: true });
    completeSend(node, requestTo(again, peer));
    const before = { matchIndex: peer.matchIndex, nextIndex: peer.nextIndex };
    expect(effectsOfKind(appendReplied(node, requestTo(out, peer), {}), 'sendAppend')).toEqual([]);
    expect(peer).toMatchObject(before);
  });
});

describe('replication to a peer that needs compacted entries (§7)', () => {
  const compacted = { log: [1, 1], first: 6, snapshot: { index: 5, term: 1 } };

  function snapshotting() {
    const all = leader(compacted);
    const refusal = { success: false, lastLog: 2, noRetryBackoff: true };
    const effect = singleEffect(appendReplied(all.node, all.first, refusal), 'sendSnapshot');
    return { ...all, effect };
  }

  function replied(node: NodeState, effect: EffectOf<'sendSnapshot'>, fields: object, index = 5) {
    const { peer, epoch, round } = effect;
    const reply = new InstallSnapshotResponse({ term: 2, success: true, ...fields });
    const input = { kind: 'snapshotReply', peer, epoch, round, index } as const;
    return stepPeerLoop(node, { ...input, sentAtMs: 33, receivedAtMs: 33, outcome: { reply } });
  }

  it('sends the snapshot and pauses log replication', () => {
    const { node, leadership, peer, effect } = snapshotting();
    expect(effect).toMatchObject({ peer, epoch: 2, round: leadership.round });
    expect(peer.state).toBe('snapshot');
    expect(effectsOfKind(propose(node), 'sendAppend').map((e) => e.peer)).not.toContain(peer);
    const fire = { kind: 'peerTimer', peer, timer: 'commit' } as const;
    expect(stepPeerLoop(node, fire).list).toEqual([]);
  });

  it('continues with the entries after the snapshot', () => {
    const { node, peer, effect } = snapshotting();
    const out = replied(node, effect, {});
    expect(requestTo(out, peer)).toMatchObject({
      prevIndex: 5,
      prevTerm: 1,
      first: 6,
      last: 8,
      pipelined: false,
    });
    expect(peer).toMatchObject({ matchIndex: 5, state: 'probe', lastContactMs: 33 });
    expect(peer.confirmedRound).toBe(effect.round);
    expect(replied(node, { ...effect, epoch: 1 }, {}).list).toEqual([]);
  });

  it('backs off and resends a rejected snapshot', () => {
    const { node, peer, effect } = snapshotting();
    const out = replied(node, effect, { success: false });
    expect([out.list, peerTimersOf(out, peer)]).toEqual([[], ['retry=10']]);
    const retry = { kind: 'peerTimer', peer, timer: 'retry' } as const;
    expect(kindsOf(stepPeerLoop(node, retry))).toEqual(['sendSnapshot']);
  });

  it('backs off when the snapshot RPC fails', () => {
    const { node, peer, effect, lines } = snapshotting();
    const { epoch, round } = effect;
    const input = { kind: 'snapshotReply', peer, epoch, round, index: 5 } as const;
    const outcome = { error: new Error('unreachable') };
    const out = stepPeerLoop(node, { ...input, sentAtMs: 33, receivedAtMs: 33, outcome });
    expect([out.list, peerTimersOf(out, peer)]).toEqual([[], ['retry=10']]);
    expect(peer.lastContactMs).toBe(0);
    expect(lines.at(-1)).toBe('error: failed to send snapshot to');
  });

  it('steps down if the snapshot reply has a newer term', () => {
    const { node, leadership, effect } = snapshotting();
    const input = { kind: 'newerTerm', leadership, term: 7 };
    expect(replied(node, effect, { term: 7, success: false }).list).toEqual([
      { kind: 'post', input },
    ]);
  });

  it('falls back to a snapshot if entries are compacted just before sending', () => {
    const { node, peer, first } = leader();
    const gone = { kind: 'entriesUnavailable', peer, epoch: first.epoch } as const;
    const out = stepPeerLoop(node, gone);
    expect(out.list).toMatchObject([{ kind: 'sendSnapshot', peer, epoch: 1 }]);
  });

  // Go: hashicorp/raft#697
  it.each([0, 1, 2])('sends no stale entries before a gap to a peer with %i entries', (lastLog) => {
    const terms = new TermIndex([
      { first: 1, last: 3, term: 1 },
      { first: 6, last: 6, term: 1 },
    ]);
    const node = Object.assign(newNode(compacted), { terms });
    const first = requestTo(elect(node).out, peerOf(node, 'b'));
    completeSend(node, first);
    const out = appendReplied(node, first, { success: false, lastLog, noRetryBackoff: true });
    expect(kindsOf(out)).toEqual(['sendSnapshot']);
  });

  it('sends entries instead if the peer’s log ends at the snapshot index', () => {
    const { node, first, peer } = leader(compacted);
    const refusal = { success: false, lastLog: 5, noRetryBackoff: true };
    expect(requestTo(appendReplied(node, first, refusal), peer)).toMatchObject({
      prevIndex: 5,
      first: 6,
    });
  });
});

describe('advancing the commit index', () => {
  it('notifies the main loop once an entry is durable on a majority', () => {
    const { node, leadership, first } = leader();
    expect(appendReplied(node, first, {}).list).toEqual([]);
    const out = stepPeerLoop(node, { kind: 'appended', leadership, index: 2 });
    expect(out.list).toEqual([{ kind: 'post', input: { kind: 'commitAdvanced', leadership } }]);
    expect(node.commitIndex).toBe(0);
  });

  it('counts a reply to an empty request only up to its previous entry', () => {
    const { node, leadership, peer, first } = leader();
    stepPeerLoop(node, { kind: 'appended', leadership, index: 2 });
    appendReplied(node, { ...first, last: first.first - 1 }, {});
    expect([peer.matchIndex, leadership.commitment.matchIndexOf('b')]).toEqual([1, 1]);
    expect(leadership.commitment.commitIndex).toBe(0);
  });
});

describe('a node that is not the leader', () => {
  it('ignores peer timers and sender events', () => {
    const { node } = newLeader();
    const peer = peerOf(node, 'b');
    node.leadership = null;
    const before = { ...peer };
    for (const timer of ['nextHeartbeat', 'commit', 'retry'] as const) {
      const out = stepPeerLoop(node, { kind: 'peerTimer', peer, timer });
      expect([out.list, out.timers]).toEqual([[], []]);
    }
    stepPeerLoop(node, { kind: 'appendSent', peer, epoch: 0, count: 1 });
    expect(peer).toEqual(before);
  });
});
