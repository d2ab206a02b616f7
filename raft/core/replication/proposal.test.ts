import { describe, expect, it } from 'vitest';
import {
  command,
  completeSend,
  effectsOfKind,
  headerOf,
  kindsOf,
  markAppended,
  newLeader,
  newNode,
  peerOf,
  runPosted,
  singleEffect,
  step,
  voters,
} from '../../../dev/fixtures/core.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { Timestamp } from '../../../internal/time/timestamp.ts';
import { ErrNotLeader } from '../../errors.ts';
import { LogType } from '../../ports/log.ts';
import { AppendEntriesRequest } from '../../ports/messages.ts';
import { Effects } from '../shared/effect.ts';
import { stepMain } from '../step.ts';

describe('a proposal', () => {
  it('is assigned the next index, the leader’s term and the batch timestamp', () => {
    const { node, leadership } = newLeader({ servers: voters('a') });
    const barrier = { type: LogType.LogBarrier, data: null, extensions: utf8('x') };
    const wall = new Timestamp(1_700_000_000, 123_456_789);
    const out = new Effects();
    const proposals = [command, barrier];
    stepMain(node, { kind: 'propose', proposals }, { ms: 0, wall }, out);
    expect(out.list).toEqual([
      {
        kind: 'startAppend',
        leadership,
        proposals,
        entries: [
          { index: 3, term: 2, ...command, appendedAt: wall },
          { index: 4, term: 2, ...barrier, appendedAt: wall },
        ],
      },
    ]);
    expect(node.terms.lastIndex).toBe(4);
  });

  it('is replicated in parallel with the leader’s disk write', () => {
    const { node } = newLeader();
    const b = peerOf(node, 'b');
    b.sending = false;
    const out = step(node, { kind: 'propose', proposals: [command] });
    expect(kindsOf(out)).toEqual(['startAppend', 'sendAppend']);
    expect(singleEffect(out, 'sendAppend')).toMatchObject({ peer: b, first: 2, last: 3 });
    completeSend(node, singleEffect(out, 'sendAppend'));
    expect(node.commitIndex).toBe(0);
  });

  it('is committed by a single voter once it is durable', () => {
    const { node, leadership } = newLeader({ servers: voters('a') });
    step(node, { kind: 'propose', proposals: [command] });
    expect(leadership.commitment.commitIndex).toBe(0);
    const out = runPosted(node, markAppended(node, 3));
    expect(out.list.at(-1)).toEqual({ kind: 'apply', upTo: 3 });
    expect(node).toMatchObject({ commitIndex: 3, lastApplied: 3 });
  });

  it('is rejected by a node that is not the leader', () => {
    const proposals = [command];
    const out = step(newNode(), { kind: 'propose', proposals });
    expect(out.list).toEqual([{ kind: 'reject', proposals, error: ErrNotLeader }]);
  });
});

// Go: hashicorp/raft#695
it('stamps entries with the term in which the leader was elected', () => {
  const { node, leadership } = newLeader();
  node.currentTerm = 9;
  const out = step(node, { kind: 'propose', proposals: [command] });
  expect(singleEffect(out, 'startAppend').entries[0]?.term).toBe(leadership.term);
});

// Go: hashicorp/raft#695
it('rejects a proposal that follows a heartbeat with a higher term', () => {
  const { node } = newLeader();
  const request = new AppendEntriesRequest({ rpcHeader: headerOf('b'), term: 9 });
  step(node, { kind: 'appendEntries', request, requestID: 1 });
  const out = step(node, { kind: 'propose', proposals: [command] });
  expect(effectsOfKind(out, 'startAppend')).toEqual([]);
  expect(singleEffect(out, 'reject').proposals).toEqual([command]);
});
