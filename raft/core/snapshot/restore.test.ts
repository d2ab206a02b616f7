import { describe, expect, it } from 'vitest';
import {
  ackFrom,
  appendRequestFrom,
  command,
  commitWith,
  effectsOfKind,
  elect,
  entries,
  heartbeatReplied,
  kindsOf,
  leadershipOf,
  markAppended,
  newNode,
  recordingLogger,
  runPosted,
  singleEffect,
  step,
  stepPeerLoop,
  voters,
} from '../../../dev/fixtures/core.ts';
import { ConfigurationChangeCommand } from '../../configuration.ts';
import {
  ErrAbortedByRestore,
  ErrLeadershipLost,
  ErrLeadershipTransferInProgress,
  ErrNotLeader,
} from '../../errors.ts';
import { LogType } from '../../ports/log.ts';
import type { Effects } from '../shared/effect.ts';
import type { CoreConfig, NodeState } from '../shared/node-state.ts';

const REQUEST_ID = 7;
const META = { version: 1, index: 50, size: 100 };

/** Creates a term 2 leader with log [1, 2] committed and no heartbeats in flight. */
function leader(config: Partial<CoreConfig> = {}): NodeState {
  const node = newNode({ config });
  const { out } = elect(node);
  for (const sendHeartbeat of effectsOfKind(out, 'sendHeartbeat'))
    heartbeatReplied(node, sendHeartbeat);
  commitWith(node, 'b', 2);
  return node;
}

function restore(node: NodeState, meta = META, requestID = REQUEST_ID): Effects {
  return step(node, { kind: 'restore', meta, requestID });
}

/** Reports the result of copying the snapshot and verifying leadership. */
function written(node: NodeState, error: Error | null = null, requestID = REQUEST_ID): Effects {
  return step(node, { kind: 'restoreWritten', requestID, error });
}

function stored(node: NodeState): Effects {
  return step(node, { kind: 'restoreStored', error: null });
}

/** Runs a restore through all of its steps. */
function complete(node: NodeState): Effects {
  restore(node);
  written(node);
  return stored(node);
}

function propose(node: NodeState): Effects {
  return step(node, { kind: 'propose', proposals: [command] });
}

/** Acknowledges three rounds of heartbeats and returns the resulting `settle` effects. */
function acknowledgeHeartbeats(node: NodeState, out: Effects): unknown[] {
  const settled: unknown[] = effectsOfKind(out, 'settle');
  let beats = effectsOfKind(out, 'sendHeartbeat');
  for (let round = 0; round < 3; round += 1) {
    const responses = beats.map((sendHeartbeat) => heartbeatReplied(node, sendHeartbeat));
    settled.push(...responses.flatMap((response) => effectsOfKind(response, 'settle')));
    beats = responses.flatMap((response) => effectsOfKind(response, 'sendHeartbeat'));
  }
  return settled;
}

describe('a user restore', () => {
  it('copies and restores the snapshot, then appends a no-op after the skipped index', () => {
    const node = leader();
    const copy = singleEffect(restore(node), 'writeRestore');
    expect(copy).toMatchObject({ index: 51, term: 2, version: 1, size: 100 });
    expect(copy).toMatchObject({ configuration: voters('a', 'b', 'c'), configurationIndex: 1 });
    expect(kindsOf(written(node))).toEqual(['storeRestore']);
    const out = stored(node);
    expect(kindsOf(out).slice(0, 3)).toEqual(['failInFlight', 'dropLog', 'startAppend']);
    expect(out.list[0]).toEqual({ kind: 'failInFlight', after: 2, error: ErrAbortedByRestore });
    expect(singleEffect(out, 'startAppend').entries).toMatchObject([
      { index: 52, term: 2, type: LogType.LogNoop },
    ]);
    expect(singleEffect(out, 'bindEntry')).toMatchObject({ requestIDs: [REQUEST_ID], index: 52 });
    expect(node).toMatchObject({ snapshotIndex: 51, snapshotTerm: 2, lastApplied: 51 });
    expect(node.terms.runs).toEqual([{ first: 52, last: 52, term: 2 }]);
  });

  it('uses the next log index if the snapshot’s index is lower', () => {
    const node = leader();
    const copy = singleEffect(restore(node, { ...META, index: 1 }), 'writeRestore');
    expect(copy.index).toBe(3);
  });

  it('commits only when the following no-op commits', () => {
    const node = leader();
    complete(node);
    expect([node.commitIndex, node.lastApplied]).toEqual([2, 51]);
    markAppended(node, 52);
    expect(node.commitIndex).toBe(2);
    const out = ackFrom(node, 'b', 52);
    expect(node.commitIndex).toBe(52);
    expect(singleEffect(out, 'apply').upTo).toBe(52);
  });

  it('sends the snapshot to every follower', () => {
    const node = leader();
    for (const peer of leadershipOf(node).peers.values()) peer.sending = false;
    const out = complete(node);
    expect(effectsOfKind(out, 'sendSnapshot').map(({ peer }) => peer.server.id)).toEqual([
      'b',
      'c',
    ]);
  });

  it('defers reads until the restore is committed', () => {
    const node = leader();
    const asked = step(node, { kind: 'readIndex', requestID: 1 });
    restore(node);
    written(node);
    stored(node);
    expect(acknowledgeHeartbeats(node, asked)).toEqual([]);
    expect(acknowledgeHeartbeats(node, step(node, { kind: 'readIndex', requestID: 2 }))).toEqual(
      [],
    );
    expect(acknowledgeHeartbeats(node, commitWith(node, 'b', 52))).toMatchObject([
      { requestID: 1, value: 52 },
      { requestID: 2, value: 52 },
    ]);
  });
});

describe('while a user snapshot is being copied', () => {
  it('keeps committing existing entries but appends nothing', () => {
    const node = leader();
    propose(node);
    restore(node);
    expect(node.terms.lastIndex).toBe(3);
    const out = commitWith(node, 'b', 3);
    expect(singleEffect(out, 'apply').upTo).toBe(3);
    expect(kindsOf(written(node))).toEqual(['storeRestore']);
  });

  it('rejects a second restore', () => {
    const node = leader();
    restore(node);
    const { error, requestID } = singleEffect(restore(node, META, 8), 'fail');
    expect([error, requestID]).toMatchObject([{ code: 'ERR_RESTORE_IN_PROGRESS' }, 8]);
    expect(leadershipOf(node).restore?.requestID).toBe(REQUEST_ID);
  });

  it('ignores a late result from an earlier restore', () => {
    const node = leader();
    restore(node);
    written(node, new Error('bad'));
    restore(node, META, 8);
    expect(written(node, null, REQUEST_ID).list).toEqual([]);
    expect(leadershipOf(node).restore?.requestID).toBe(8);
  });

  it('leaves state unchanged if the copy fails', () => {
    const node = leader();
    restore(node);
    const error = new Error('failed to write snapshot: bad');
    expect(written(node, error).list).toEqual([
      { kind: 'dropRestore', requestID: REQUEST_ID },
      { kind: 'fail', requestID: REQUEST_ID, error },
    ]);
    expect(node).toMatchObject({ snapshotIndex: 0, lastApplied: 2 });
    expect(singleEffect(propose(node), 'startAppend').entries).toMatchObject([{ index: 3 }]);
  });

  // Covers invariant 10: never overwrite committed entries
  it('aborts and discards the copy if leadership is lost', () => {
    const node = leader();
    const leadership = leadershipOf(node);
    restore(node);
    const out = step(node, { kind: 'newerTerm', leadership, term: 3 });
    expect(singleEffect(out, 'dropRestore').requestID).toBe(REQUEST_ID);
    expect(singleEffect(out, 'fail')).toMatchObject({
      requestID: REQUEST_ID,
      error: ErrLeadershipLost,
    });
    expect(written(node).list).toEqual([]);
  });
});

describe('a leader deposed during a restore', () => {
  // Covers invariant 10: never overwrite committed entries
  it('ignores a copy that completes after it stepped down', () => {
    const node = leader();
    const leadership = leadershipOf(node);
    restore(node);
    step(node, { kind: 'newerTerm', leadership, term: 3 });
    expect(written(node).list).toEqual([]);
  });

  it('rejects entries from a new leader that conflict with its uncommitted restore', () => {
    const node = leader();
    complete(node);
    step(node, { kind: 'newerTerm', leadership: leadershipOf(node), term: 3 });
    const next = { term: 3, prevLogEntry: 2, prevLogTerm: 2, entries: entries(3, 3) };
    const out = step(node, {
      kind: 'appendEntries',
      request: appendRequestFrom('b', next),
      requestID: 9,
    });
    expect(singleEffect(out, 'fail').error).toMatchObject({ code: 'ERR_COMMITTED_CONFLICT' });
    expect(effectsOfKind(out, 'reply')).toEqual([]);
  });
});

describe('a follower with an interrupted restore at entry 51 of term 2', () => {
  function append(fields: Parameters<typeof appendRequestFrom>[1]): Effects {
    const node = newNode({ log: [], snapshot: { index: 51, term: 2 }, currentTerm: 3 });
    const request = appendRequestFrom('b', { term: 3, ...fields });
    return step(node, { kind: 'appendEntries', request, requestID: 9 });
  }

  it.each([40, 51])(
    'fails the consistency check for previous index %i with a newer term',
    (prevLogEntry) => {
      const out = append({ prevLogEntry, prevLogTerm: 3, entries: entries(prevLogEntry + 1, 3) });
      expect(singleEffect(out, 'reply').reply).toMatchObject({ success: false });
    },
  );

  it.each([
    ['with a newer term below the snapshot index', 40, entries(41, 1, 3)],
    ['with an older term at the snapshot index', 50, entries(51, 1, 3)],
  ])('rejects an entry %s', (_, prevLogEntry, sent) => {
    const out = append({ prevLogEntry, prevLogTerm: 1, entries: sent });
    expect(out.list).toMatchObject([{ kind: 'fail', error: { code: 'ERR_COMMITTED_CONFLICT' } }]);
  });

  it('accepts entries that its snapshot may cover', () => {
    const out = append({ prevLogEntry: 40, prevLogTerm: 2, entries: entries(41, 2, 2) });
    expect(singleEffect(out, 'reply').reply).toMatchObject({ success: true });
  });
});

describe('user restore errors', () => {
  it('fails on a non-leader', () => {
    const node = newNode();
    expect(singleEffect(restore(node), 'fail').error).toBe(ErrNotLeader);
  });

  it('fails during a leadership transfer', () => {
    const node = leader();
    step(node, { kind: 'transfer', target: null, requestID: 1 });
    const { error } = singleEffect(restore(node), 'fail');
    expect(error).toBe(ErrLeadershipTransferInProgress);
  });

  it('fails if a leadership transfer starts during the copy', () => {
    const node = leader();
    restore(node);
    step(node, { kind: 'transfer', target: null, requestID: 1 });
    const out = written(node);
    expect(kindsOf(out)).toEqual(['dropRestore', 'fail']);
    expect(singleEffect(out, 'fail').error).toBe(ErrLeadershipTransferInProgress);
    expect(leadershipOf(node).restore).toBeNull();
  });

  it.each([-1, 2])('fails for unsupported snapshot version %i', (version) => {
    const { error } = singleEffect(restore(leader(), { ...META, version }), 'fail');
    expect(error.message).toBe(`unsupported snapshot version ${version}`);
  });

  it('fails while a configuration change is uncommitted', () => {
    const node = leader();
    const change = { serverID: 'd', serverAddress: 'd:1', prevIndex: 0, skipsChecks: true };
    const command = ConfigurationChangeCommand.AddNonvoter;
    step(node, { kind: 'changeConfiguration', change: { command, ...change }, requestID: 1 });
    const { error } = singleEffect(restore(node), 'fail');
    expect(error.message).toBe(
      'cannot restore snapshot now, wait until the configuration entry at 3 has been applied ' +
        '(have applied 1)',
    );
  });

  it('fails without aborting in-flight entries if the snapshot cannot be stored', () => {
    const node = leader();
    restore(node);
    written(node);
    const error = new Error('failed to close snapshot: bad');
    const out = step(node, { kind: 'restoreStored', error });
    expect(out.list).toEqual([{ kind: 'fail', requestID: REQUEST_ID, error }]);
    expect(singleEffect(propose(node), 'startAppend').entries).toMatchObject([{ index: 3 }]);
  });
});

it('completes a user restore in a single-voter cluster', () => {
  const { log, lines } = recordingLogger();
  const node = newNode({ servers: voters('a'), logger: log });
  step(node, { kind: 'timer', timer: 'heartbeat' });
  runPosted(node, markAppended(node, 2));
  restore(node);
  expect(kindsOf(written(node))).toEqual(['storeRestore']);
  stored(node);
  expect(lines.join('\n')).toContain('restored user snapshot');
  const leadership = leadershipOf(node);
  expect(
    effectsOfKind(stepPeerLoop(node, { kind: 'appended', leadership, index: 52 }), 'post'),
  ).toHaveLength(1);
});

describe('a restore for an FSM that receives configurations', () => {
  const config = { fsmReceivesConfigurations: true };
  const appendedTypes = (out: Effects) =>
    singleEffect(out, 'startAppend').entries.map(({ type }) => type);

  it('resolves only when the repeated configuration is applied', () => {
    const out = complete(leader(config));
    expect(appendedTypes(out)).toEqual([LogType.LogNoop, LogType.LogConfiguration]);
    expect(singleEffect(out, 'bindEntry').index).toBe(META.index + 3);
  });

  it('repeats no configuration under protocol version 1', () => {
    const out = complete(leader({ ...config, protocolVersion: 1 }));
    expect(appendedTypes(out)).toEqual([LogType.LogNoop]);
  });

  it('can be repeated before that configuration is committed', () => {
    const node = leader(config);
    complete(node);
    expect(singleEffect(restore(node, META, 8), 'writeRestore').configurationIndex).toBe(1);
  });

  it('aborts a removal, which would append a second uncommitted configuration', () => {
    const node = leader(config);
    const { RemoveServer } = ConfigurationChangeCommand;
    const change = { command: RemoveServer, serverID: 'b', serverAddress: '', prevIndex: 0 };
    step(node, { kind: 'changeConfiguration', change, requestID: 9 });
    expect(leadershipOf(node).removal).not.toBeNull();
    expect(effectsOfKind(complete(node), 'fail')).toContainEqual(
      expect.objectContaining({ requestID: 9, error: ErrAbortedByRestore }),
    );
    expect(leadershipOf(node).removal).toBeNull();
  });
});
