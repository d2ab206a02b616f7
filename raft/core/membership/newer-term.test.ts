import { describe, expect, it } from 'vitest';
import {
  command,
  commitWith,
  effectsOfKind,
  heartbeatReplied,
  leadershipOf,
  server,
  singleEffect,
  step,
} from '../../../dev/fixtures/core.ts';
import {
  add,
  CLUSTER,
  change,
  establishedLeader,
  REQUEST_ID,
  respondToProbe,
  runMainLoop,
} from '../../../dev/fixtures/new-server.ts';
import {
  ConfigurationChangeCommand as Command,
  ServerSuffrage,
  serverOf,
} from '../../configuration.ts';
import { ErrLeadershipLost, ErrLeadershipTransferInProgress } from '../../errors.ts';
import type { NodeState } from '../shared/node-state.ts';

const NEWER = { lastLog: 1, term: 9 };

/** A leader of {a, b, c} in term 2, which knows d as a former member. */
function leader(): NodeState {
  const node = establishedLeader();
  node.formerMembers.add({ id: 'd', address: 'd:1', removedAt: 1, held: 1 });
  return node;
}

describe('adding a server that has a newer term', () => {
  it('commits a former member as a nonvoter before the leader steps down', () => {
    const node = leader();
    const added = runMainLoop(node, respondToProbe(node, add(node, 'd'), NEWER));
    expect(serverOf(node.configurations.latest, 'd')?.suffrage).toBe(ServerSuffrage.Nonvoter);
    expect(effectsOfKind(added, 'bindEntry')).toEqual([]);

    const beat = singleEffect(added, 'sendHeartbeat');
    const rejection = { ...NEWER, success: false };
    heartbeatReplied(node, beat, rejection);
    expect(leadershipOf(node).isResigning).toBe(false);

    commitWith(node, 'b', 3);
    const deposed = runMainLoop(node, heartbeatReplied(node, beat, rejection));
    expect(node.currentTerm).toBe(9);
    expect(singleEffect(deposed, 'fail')).toMatchObject({ requestID: REQUEST_ID });
    expect(singleEffect(deposed, 'fail').error).toBe(ErrLeadershipLost);
  });

  it('adds a server that has the cluster ID, even if its removal is forgotten', () => {
    const node = establishedLeader();
    node.clusterID = CLUSTER;
    runMainLoop(node, respondToProbe(node, add(node, 'd'), { ...NEWER, clusterID: CLUSTER }));
    expect(serverOf(node.configurations.latest, 'd')?.suffrage).toBe(ServerSuffrage.Nonvoter);
  });

  it.each([
    ['addNonvoter', 'd', { command: Command.AddNonvoter }, server('d', ServerSuffrage.Nonvoter)],
    ['an address change', 'c', { serverAddress: 'x:1' }, { ...server('c'), address: 'x:1' }],
  ])('completes %s with the first call', (_what, id, more, expected) => {
    const node = leader();
    const out = runMainLoop(node, respondToProbe(node, add(node, id, more), NEWER));
    expect(serverOf(node.configurations.latest, id)).toEqual(expected);
    expect(singleEffect(out, 'bindEntry')).toMatchObject({ requestIDs: [REQUEST_ID], index: 3 });
  });

  it.each([
    ['a former member whose log has grown since its removal', 'd', {}, 3],
    ['a longer log at the new address of a voter', 'c', { serverAddress: 'x:1' }, 50_000],
  ])('rejects %s without stepping down', (_what, id, more, lastLog) => {
    const node = leader();
    step(node, { kind: 'propose', proposals: [command] });
    const out = runMainLoop(node, respondToProbe(node, add(node, id, more), { term: 9, lastLog }));
    expect(singleEffect(out, 'fail').error.message).toContain('may belong to another cluster');
    expect([node.configurations.latestIndex, node.currentTerm]).toEqual([1, 2]);
  });

  it('fails without an election while another change is uncommitted', () => {
    const node = leader();
    const probe = add(node, 'd');
    change(node, 'e', { skipsChecks: true });
    const out = runMainLoop(node, respondToProbe(node, probe, NEWER));
    expect(singleEffect(out, 'fail').error).toMatchObject({ code: 'ERR_SERVER_NOT_READY' });
    expect([node.configurations.latestIndex, leadershipOf(node).isResigning]).toEqual([3, false]);
  });

  it('appends nothing during a leadership transfer', () => {
    const node = leader();
    const probe = add(node, 'd');
    step(node, { kind: 'transfer', target: null, requestID: 6 });
    const out = runMainLoop(node, respondToProbe(node, probe, NEWER));
    expect(singleEffect(out, 'fail').error).toBe(ErrLeadershipTransferInProgress);
    expect(node.configurations.latestIndex).toBe(1);
  });
});
