import { describe, expect, it } from 'vitest';
import {
  appendReplied,
  appendRequestFrom,
  campaign,
  candidacyOf,
  completeSend,
  effectsOfKind,
  elect,
  entries,
  headerOf,
  heartbeatReplied,
  newNode,
  preVoteFrom,
  server,
  step,
  voteFor,
  voteFrom,
  voteRequestFrom,
  voters,
} from '../../dev/fixtures/core.ts';
import { CapturingLogger } from '../../dev/fixtures/observer/capturing-logger.ts';
import { utf8 } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { Configuration, ServerSuffrage } from '../configuration.ts';
import { LogType } from '../ports/log.ts';
import { RequestPreVoteRequest } from '../ports/messages.ts';
import type { NodeState } from './shared/node-state.ts';

type Options = Parameters<typeof newNode>[0];

/** Returns the level and field names of each message logged during `run`, keyed by message. */
function captureLogs(options: Options, run: (node: NodeState) => void): Record<string, string> {
  const log = new CapturingLogger();
  run(newNode({ ...options, logger: log }));
  return Object.fromEntries(
    log.lines.map(({ message }) => [message, log.shapesOf(message).join()]),
  );
}

function preVoteBy(from: string, fields: { term: number; index?: number; lastTerm?: number }) {
  const { term, index = 9, lastTerm = 9 } = fields;
  const rpcHeader = headerOf(from);
  const logs = { lastLogIndex: index, lastLogTerm: lastTerm };
  return new RequestPreVoteRequest({ rpcHeader, term, ...logs });
}

/** Asks a node for its vote and its pre-vote. */
function requestVotes(from: string, fields: { term: number; index?: number; lastTerm?: number }) {
  const { term, index: lastLogIndex = 9, lastTerm: lastLogTerm = 9 } = fields;
  const vote = voteRequestFrom(from, { term, lastLogIndex, lastLogTerm });
  return (node: NodeState): void => {
    step(node, { kind: 'requestPreVote', request: preVoteBy(from, fields), requestID: 1 });
    step(node, { kind: 'requestVote', request: vote, requestID: 2 });
  };
}

function append(from: string, fields: Parameters<typeof appendRequestFrom>[1]) {
  return (node: NodeState): void => {
    step(node, { kind: 'appendEntries', request: appendRequestFrom(from, fields), requestID: 1 });
  };
}

function rejectionMessages(reason: string, shape: string): Record<string, string> {
  return {
    [`rejecting pre-vote request since ${reason}`]: `warn ${shape}`,
    [`rejecting vote request since ${reason}`]: `warn ${shape}`,
  };
}

const nonvoter = server('d', ServerSuffrage.Nonvoter);
const withNonvoter = new Configuration([...voters('a', 'b', 'c').servers, nonvoter]);

describe('vote handler logging', () => {
  it('logs the rejection of an unknown candidate', () => {
    const lines = captureLogs({}, requestVotes('x', { term: 1, index: 0, lastTerm: 0 }));
    expect(lines).toEqual(rejectionMessages('node is not in configuration', 'from'));
  });

  it('logs a rejection when a leader is known', () => {
    const lines = captureLogs({}, (node) => {
      append('b', { term: 2, prevLogEntry: 1, prevLogTerm: 1 })(node);
      requestVotes('c', { term: 3 })(node);
    });
    expect(lines).toEqual(rejectionMessages('we have a leader', 'from leader leader-id'));
  });

  it('logs the rejection of a non-voter', () => {
    const lines = captureLogs({ servers: withNonvoter }, (node) => {
      requestVotes('d', { term: 1, index: 0, lastTerm: 0 })(node);
    });
    expect(lines).toEqual(rejectionMessages('node is not a voter', 'from'));
  });

  it('logs a rejection when the local last term is greater', () => {
    const lines = captureLogs(
      { log: [1, 4] },
      requestVotes('c', { term: 4, index: 9, lastTerm: 3 }),
    );
    const shape = 'candidate last-term last-candidate-term';
    expect(lines).toEqual(rejectionMessages('our last term is greater', shape));
  });

  it('logs a rejection when the local last index is greater', () => {
    const lines = captureLogs(
      { log: [1, 4] },
      requestVotes('c', { term: 4, index: 1, lastTerm: 4 }),
    );
    const shape = 'candidate last-index last-candidate-index';
    expect(lines).toEqual(rejectionMessages('our last index is greater', shape));
  });

  it('logs a duplicate request in the same term', () => {
    const options = { currentTerm: 5, vote: voteFor('b', 5) };
    const vote = (from: string) => (node: NodeState) => {
      const request = voteRequestFrom(from, { term: 5, lastLogIndex: 9, lastLogTerm: 5 });
      step(node, { kind: 'requestVote', request, requestID: 1 });
    };
    const same = { 'duplicate requestVote for same term': 'info term' };
    expect(captureLogs(options, vote('c'))).toEqual(same);
    const again = { ...same, 'duplicate requestVote from': 'warn candidate' };
    expect(captureLogs(options, vote('b'))).toEqual(again);
  });

  it('logs a request with a newer term', () => {
    expect(captureLogs({}, requestVotes('c', { term: 2 }))).toEqual({
      'received a requestPreVote with a newer term, grant the pre-vote': 'debug',
      'lost leadership because received a requestVote with a newer term': 'debug',
    });
  });
});

describe('follower logging', () => {
  it('logs a missing or mismatched previous entry', () => {
    const missing = captureLogs({}, append('b', { term: 2, prevLogEntry: 7, prevLogTerm: 2 }));
    expect(missing).toEqual({
      'failed to get previous log': 'warn previous-index last-index error',
    });
    const other = captureLogs(
      { log: [1, 1] },
      append('b', { term: 3, prevLogEntry: 2, prevLogTerm: 2 }),
    );
    expect(other).toEqual({ 'previous log term mis-match': 'warn ours remote' });
  });

  it('logs an undecodable configuration entry', () => {
    const [entry] = entries(2, 2);
    if (entry === undefined) throw new Error('expected an entry');
    const bad = { ...entry, type: LogType.LogConfiguration, data: utf8('?') };
    const fields = { term: 2, prevLogEntry: 1, prevLogTerm: 1, entries: [bad] };
    expect(captureLogs({}, append('b', fields))).toEqual({
      'failed to append entry': 'warn index error',
    });
  });

  it('logs the truncation of conflicting entries', () => {
    const fields = { term: 3, prevLogEntry: 1, prevLogTerm: 1, entries: entries(2, 3) };
    const lines = captureLogs({ log: [1, 2] }, append('b', fields));
    expect(lines).toEqual({ 'clearing log suffix': 'warn from to' });
  });

  it('logs only once that it cannot campaign', () => {
    const stable = { servers: voters('b', 'c') };
    expect(captureLogs(stable, campaign)).toEqual({
      'not part of stable configuration, aborting election': 'warn',
    });
    const unstable = (node: NodeState): void => {
      node.configurations.latestIndex = 2;
      campaign(node);
      campaign(node);
    };
    const log = new CapturingLogger();
    unstable(newNode({ servers: voters('b', 'c'), log: [1, 1], logger: log }));
    const text =
      'heartbeat timeout reached, not part of a stable configuration or a non-voter, ' +
      'not triggering a leader election';
    expect(log.lines).toEqual([{ level: 'warn', message: text, fields: {} }]);
  });
});

describe('candidate logging', () => {
  it('logs a reply with a newer term', () => {
    const preVote = captureLogs({}, (node) => {
      campaign(node);
      preVoteFrom(node, 'b', false, 7);
    });
    const text = 'pre-vote denied: found newer term, falling back to follower';
    expect(preVote).toMatchObject({ [text]: 'debug term' });
    const vote = captureLogs({ config: { preVote: false } }, (node) => {
      campaign(node);
      voteFrom(node, 'b', false, 7);
    });
    expect(vote).toMatchObject({ 'newer term discovered, fallback to follower': 'debug term' });
  });

  it('logs a peer that does not support pre-vote', () => {
    const lines = captureLogs({}, (node) => {
      campaign(node);
      const outcome = { error: new RaftError('ERR_PRE_VOTE_UNSUPPORTED', 'an old server') };
      step(node, { kind: 'preVoteReply', candidacy: candidacyOf(node), from: 'b', outcome });
    });
    expect(lines).toMatchObject({
      'target does not support pre-vote RPC, treating as granted': 'error target error term',
    });
  });
});

describe('leader logging', () => {
  it('logs a peer’s newer term and the resulting step-down', () => {
    const lines = captureLogs({}, (node) => {
      const { out } = elect(node);
      const [sendHeartbeat] = effectsOfKind(out, 'sendHeartbeat');
      if (sendHeartbeat === undefined) throw new Error('expected a heartbeat');
      const [post] = effectsOfKind(heartbeatReplied(node, sendHeartbeat, { term: 9 }), 'post');
      if (post !== undefined) step(node, post.input);
    });
    expect(lines).toMatchObject({
      'peer has newer term, stopping replication': 'error peer',
      'new leader elected, stepping down': 'warn',
    });
  });

  it('logs a rejected AppendEntries', () => {
    const lines = captureLogs({}, (node) => {
      const { out } = elect(node);
      const [effect] = effectsOfKind(out, 'sendAppend');
      if (effect === undefined) throw new Error('expected an AppendEntries request');
      completeSend(node, effect);
      appendReplied(node, effect, { success: false });
    });
    expect(lines).toMatchObject({
      'appendEntries rejected, sending older logs': 'warn peer next',
    });
  });
});
