import { describe, expect, it } from 'vitest';
import { RaftError } from '../../../internal/raft-error.ts';
import { whyStillBootstrapping } from './bootstrap.ts';
import type { GossipView } from './gossip-view.ts';
import type { Introduction } from './introduction.ts';
import type { NodeView, PhaseEffect, PhaseInput, PhaseSettings, View } from './phase-types.ts';
import { Phases } from './phases.ts';

type IdentifyResult = Introduction | Error;

const peers = new Map(['a', 'b', 'c'].map((id) => [id, `${id}:1`]));
const EMPTY: View = { node: null, gossip: null };
const NODE: NodeView = { leader: '', clusterID: 'one', members: [], voters: [], isOpen: true };
const BOOTSTRAP_EFFECT = { kind: 'start', origin: 'bootstrap' };
const GOSSIP_SETTINGS = { peers: new Map([['a', 'a:1']]), expect: 3 };
const GOSSIP: GossipView = {
  others: new Map(Object.entries({ b: 'b:1', c: 'c:1' })),
  initialVoters: new Map(Object.entries({ b: 3, c: 3 })),
  members: [],
  lastError: null,
};

function settingsOf(id: string, more: Partial<PhaseSettings> = {}): PhaseSettings {
  const names = { id, process: `${id}1` };
  const options = { isVoter: true, peers, join: null, expect: null, bootstrap: true };
  return { ...names, ...options, hasData: false, ...more };
}

const replica = (id: string, more?: Partial<PhaseSettings>) => new Phases(settingsOf(id, more));
const introduction = (id: string, more?: Partial<PhaseSettings>) =>
  replica(id, more).introduce(EMPTY);
const member = (id: string, more: Partial<Introduction> = {}): Introduction => {
  return { ...introduction(id), clusterID: 'one', leaderAddress: 'b:1', isOpen: true, ...more };
};
const responsesOf = (b: IdentifyResult, c: IdentifyResult) =>
  new Map(Object.entries({ 'b:1': b, 'c:1': c }));

function step(phases: Phases, input: PhaseInput, view = EMPTY): PhaseEffect | undefined {
  return phases.step(input, view).find(({ kind }) => kind !== 'log');
}

/** Returns the effect that `a` produces after up to two rounds of these responses from b and c. */
function runRounds(
  a: Phases,
  b: IdentifyResult,
  c: IdentifyResult,
  view = EMPTY,
): PhaseEffect | undefined {
  const input = { kind: 'identified', responses: responsesOf(b, c) } as const;
  const first = step(a, input, view);
  return first?.kind === 'pause' ? step(a, input, view) : first;
}

describe('an empty replica', () => {
  it('bootstraps once the same processes are empty in two consecutive rounds', () => {
    const a = replica('a');
    const round = (c: IdentifyResult) =>
      step(a, { kind: 'identified', responses: responsesOf(introduction('b'), c) });
    const again = introduction('c', { process: 'c2' });
    const rounds = [
      introduction('c'),
      again,
      new Error(''),
      again,
      member('c', { leaderAddress: '' }),
      again,
    ];
    for (const c of rounds) expect(round(c)?.kind).toBe('pause');
    expect(round(again)).toEqual(BOOTSTRAP_EFFECT);
    expect(() => a.introduce(EMPTY)).toThrow('a has not read its data yet');
  });

  it('bootstraps only if it has the lowest ID', () => {
    const b = replica('b');
    const responses = new Map(
      Object.entries({ 'a:1': introduction('a'), 'c:1': introduction('c') }),
    );
    for (const _ of [1, 2, 3])
      expect(step(b, { kind: 'identified', responses })?.kind).toBe('pause');
    expect(b.waitingFor).toBe('waiting for a to bootstrap the cluster');
  });

  it.each<[IdentifyResult, string | RegExp]>([
    [new Error('timeout'), 'c is not responding: timeout'],
    [
      new Error('', { cause: Object.assign(new Error(''), { code: 'ENOTFOUND' }) }),
      'publishNotReady',
    ],
    [
      introduction('c', { peers: new Map([['c', 'c:1']]) }),
      'c was started with different peers: c=c:1; this replica has a=',
    ],
    [introduction('b'), 'server ID mismatch at c:1: expected c, got b'],
    [member('a', { id: 'x' }), 'server ID mismatch at c:1: expected c, got x'],
  ])('waits and reports the reason if a peer is unreachable or misconfigured (%#)', (c, reason) => {
    const a = replica('a');
    expect(runRounds(a, introduction('b'), c)?.kind).toBe('pause');
    expect(a.waitingFor).toMatch(reason);
  });

  it('joins through a peer only if gossip lists that ID at that address', () => {
    const a = replica('a', GOSSIP_SETTINGS);
    const x = member('b', { id: 'x' });
    expect(runRounds(a, x, new Error(''), { node: null, gossip: GOSSIP })?.kind).toBe('pause');
    expect(a.waitingFor).toMatch('server ID mismatch at b:1: expected b, got x');
    const gossip = { ...GOSSIP, others: new Map([['x', 'b:1'], ...GOSSIP.others]) };
    expect(runRounds(a, x, new Error(''), { node: null, gossip })?.kind).toBe('requestAdmission');
  });

  it('reports the error for each discovered address', () => {
    const a = replica('a', GOSSIP_SETTINGS);
    const gossip = { ...GOSSIP, initialVoters: new Map([['b', 3]]) };
    runRounds(a, new Error('b:1 refused'), introduction('c'), { node: null, gossip });
    expect(a.waitingFor).toMatch(/^2 of 3 replicas discovered.*b:1 refused/);
  });

  it("joins even if another replica has taken over an initial voter's address", () => {
    const next = runRounds(replica('a', GOSSIP_SETTINGS), member('b'), member('d'), {
      node: null,
      gossip: GOSSIP,
    });
    expect(next).toEqual({ kind: 'requestAdmission', leader: 'b:1', clusterID: 'one' });
  });

  it('waits if its peers belong to different clusters, even if one is leaderless', () => {
    const a = replica('a');
    const other = member('c', { clusterID: 'two', leaderAddress: '' });
    expect(runRounds(a, member('b'), other)?.kind).toBe('pause');
    expect(a.waitingFor).toMatch(/b has one, c has two.*#cluster-id-mismatch/);
  });

  it.each<[Partial<Introduction>, RegExp]>([
    [
      { suffrage: 'voter', isOpen: true },
      /running and reachable\. Only if .*#recovering-from-quorum-loss/,
    ],
    [{ suffrage: 'voter', isOpen: false }, /running and reachable\. Only if .*quorate reset/],
    [
      { suffrage: 'none', isOpen: false },
      /running and reachable\. Only if .*#recovering-from-quorum-loss/,
    ],
  ])('suggests a remedy for a leaderless cluster: %o', (more, reason) => {
    const a = replica('a');
    runRounds(a, member('b', { leaderAddress: '', ...more }), introduction('c'));
    expect(a.waitingFor).toMatch(reason);
  });
});

describe.each([
  { option: 'peers', settings: {}, view: EMPTY },
  { option: 'discover.expect', settings: GOSSIP_SETTINGS, view: { node: null, gossip: GOSSIP } },
])('bootstrap: false with $option', ({ settings, view }) => {
  const start = (bootstrap: boolean) => replica('a', { ...settings, bootstrap });
  const peer = (id: string, bootstrap: boolean) => ({ ...start(bootstrap).introduce(view), id });

  it.each([true, false])('waits when its empty peers have bootstrap: %s', (bootstrap) => {
    const a = start(false);
    expect(runRounds(a, peer('b', bootstrap), peer('c', bootstrap), view)?.kind).toBe('pause');
    expect(a.waitingFor).toMatch('bootstrap is false, so it waits for an existing cluster');
  });

  it('prevents the other replicas from bootstrapping', () => {
    const a = start(true);
    expect(runRounds(a, peer('b', true), peer('c', false), view)?.kind).toBe('pause');
    expect(a.waitingFor).toMatch('c has bootstrap: false');
    expect(runRounds(a, peer('b', true), peer('c', true), view)).toEqual(BOOTSTRAP_EFFECT);
  });

  it('joins a cluster that is still bootstrapping', () => {
    const b = member('b', { isOpen: false });
    expect(runRounds(start(false), b, peer('c', false), view)?.kind).toBe('requestAdmission');
  });
});

describe('a new cluster', () => {
  const node = { ...NODE, voters: ['a', 'b', 'c'], isOpen: false };
  const all = responsesOf(member('b'), member('c'));

  it('finishes bootstrapping once all peers are voters, ignoring configured non-voters', () => {
    const two = { ...node, voters: ['a', 'b'] };
    expect(whyStillBootstrapping(settingsOf('a'), node, all, null)).toBeNull();
    expect(whyStillBootstrapping(settingsOf('a'), two, all, null)?.text).toMatch(
      'initial voters: start c',
    );
    expect(whyStillBootstrapping(settingsOf('a', GOSSIP_SETTINGS), two, all, GOSSIP)?.text).toMatch(
      '2 of 3',
    );
    const without = responsesOf(member('b'), member('c', { suffrage: 'nonvoter' }));
    expect(whyStillBootstrapping(settingsOf('a'), two, without, null)).toBeNull();
  });

  it('names the options that a member needs to complete the bootstrap', () => {
    const joiner = settingsOf('a', { ...GOSSIP_SETTINGS, expect: 0 });
    expect(whyStillBootstrapping(joiner, node, all, GOSSIP)?.text).toMatch(
      'with peers or discover.expect',
    );
  });

  it('does not finish bootstrapping while a peer or gossip reports another cluster', () => {
    const other = responsesOf(member('b'), member('c', { clusterID: 'two' }));
    expect(whyStillBootstrapping(settingsOf('a'), node, other, null)?.text).toMatch('c has two');
    const gossip = { ...GOSSIP, members: [{ id: 'x', clusterID: 'old' }] };
    expect(
      whyStillBootstrapping(settingsOf('a', GOSSIP_SETTINGS), node, all, gossip)?.text,
    ).toMatch('x has old');
  });
});

it('logs state machine errors but omits them from waitingFor', () => {
  const a = replica('a', { hasData: true });
  const view = { ...EMPTY, node: { ...NODE, leader: 'b:1' } };
  step(a, { kind: 'started' }, view);
  const error = new RaftError('ERR_SERVER_NOT_READY', 'it failed 3 times (secret)');
  expect(a.step({ kind: 'rejected', error }, view)[0]).toMatchObject({ fields: { error } });
  expect(a.waitingFor).toMatch(/^the leader has not admitted this replica(?!.*secret)/);
});

it('stays unready after catching up until every wait reason is cleared', () => {
  const a = replica('a', { hasData: true });
  const view = { ...EMPTY, node: { ...NODE, leader: 'b:1' } };
  step(a, { kind: 'started' }, view);
  step(a, { kind: 'joined' }, view);
  expect(
    step(a, { kind: 'caughtUp', whyNotReady: { text: 'its vote', codes: [] } }, view)?.kind,
  ).toBe('catchUp');
  expect([a.isReady, a.waitingFor]).toEqual([false, 'its vote']);
  step(a, { kind: 'caughtUp', whyNotReady: null }, view);
  expect([a.isReady, a.waitingFor]).toEqual([true, null]);
});
