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
const NODE: NodeView = {
  leader: '',
  clusterID: 'one',
  members: [],
  voters: [],
  isListed: true,
  isOpen: true,
};
const CREATE = { kind: 'start', origin: { clusterID: 'new', term: 0, index: 0 } };
const GOSSIP_SETTINGS = { peers: new Map([['a', 'a:1']]), expect: 3 };
const GOSSIP: GossipView = {
  others: new Map(Object.entries({ b: 'b:1', c: 'c:1' })),
  members: [],
  lastError: null,
};

function settingsOf(id: string, more: Partial<PhaseSettings> = {}): PhaseSettings {
  const names = { id, process: `${id}1` };
  const options = { isVoter: true, peers, join: null, expect: null };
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
  it('never creates a cluster on its own, and warns once with the init command', () => {
    const a = replica('a');
    const responses = responsesOf(introduction('b'), introduction('c'));
    const rounds = [1, 2, 3].flatMap(() => a.step({ kind: 'identified', responses }, EMPTY));
    const pause = { kind: 'pause' };
    expect(rounds).toMatchObject([{ kind: 'log', level: 'warn' }, pause, pause, pause]);
    expect(a.waitingFor).toMatch(/check the data path.*Only if it is new.*quorate init a:1$/);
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
    runRounds(a, new Error('b:1 refused'), introduction('c'), { node: null, gossip: GOSSIP });
    expect(a.waitingFor).toMatch('found no cluster (b:1 refused)');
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

describe('init', () => {
  const refused = (text: string) => ({
    kind: 'endInit',
    error: { code: 'ERR_CANT_BOOTSTRAP', message: expect.stringContaining(text) },
  });
  const withExpect = (id: string, expect = 3) => introduction(id, { expect });

  function initializing(id: string, more?: Partial<PhaseSettings>): Phases {
    const phases = replica(id, more);
    step(phases, { kind: 'init', clusterID: 'new' });
    step(phases, { kind: 'round' });
    return phases;
  }

  it('creates the cluster only from responses that were requested after the call', () => {
    const a = replica('a');
    step(a, { kind: 'init', clusterID: 'new' });
    expect(runRounds(a, introduction('b'), introduction('c'))?.kind).toBe('identify');
    expect(runRounds(a, introduction('b'), introduction('c'))).toEqual(CREATE);
    expect(() => a.introduce(EMPTY)).toThrow('a has not read its data yet');
  });

  it('creates nothing after it is canceled', () => {
    const a = initializing('a');
    step(a, { kind: 'cancelInit' });
    expect(runRounds(a, introduction('b'), introduction('c'))?.kind).toBe('pause');
  });

  it.each<[IdentifyResult, string]>([
    [new Error('timeout'), 'init is waiting for c (timeout)'],
    [
      new Error('', { cause: Object.assign(new Error(''), { code: 'ENOTFOUND' }) }),
      'publishNotReady',
    ],
    [introduction('b'), 'server ID mismatch at c:1: expected c, got b'],
    [member('a', { id: 'x' }), 'server ID mismatch at c:1: expected c, got x'],
  ])('waits and reports the reason if a peer is unreachable or misconfigured (%#)', (c, reason) => {
    const a = initializing('a');
    expect(runRounds(a, introduction('b'), c)?.kind).toBe('pause');
    expect(a.waitingFor).toMatch(reason);
  });

  it('fails if a peer has a cluster, and then joins that cluster', () => {
    const responses = responsesOf(member('b'), new Error(''));
    expect(initializing('a').step({ kind: 'identified', responses }, EMPTY)).toMatchObject([
      refused('b already belongs to one'),
      { kind: 'requestAdmission' },
    ]);
  });

  it('fails if an earlier request for admission succeeds', () => {
    const admission = { clusterID: 'one', term: 2, index: 5 };
    const effects = initializing('a').step({ kind: 'admitted', admission }, EMPTY);
    expect(effects.at(-1)).toMatchObject(refused('a already belongs to one'));
  });

  it('lets only the lower ID proceed when two calls see each other', () => {
    const [a, b, c] = [initializing('a'), initializing('b'), introduction('c')];
    expect(runRounds(a, b.introduce(EMPTY), c)?.kind).toBe('pause');
    const responses = new Map(Object.entries({ 'a:1': a.introduce(EMPTY), 'c:1': c }));
    expect(step(b, { kind: 'identified', responses })).toMatchObject(refused('running on a'));
    expect(runRounds(a, b.introduce(EMPTY), c)).toEqual(CREATE);
  });

  it.each([0, 5])('does not count a discovered replica whose expect is %i', (other) => {
    const a = initializing('a', GOSSIP_SETTINGS);
    const view = { node: null, gossip: GOSSIP };
    expect(runRounds(a, withExpect('b'), withExpect('c', other), view)?.kind).toBe('pause');
    expect(a.waitingFor).toMatch('3 replicas with the same discover.expect, but found only a, b');
    expect(runRounds(a, withExpect('b'), withExpect('c'), view)).toEqual(CREATE);
  });

  it('waits for a surplus replica only if that one is reading its data', () => {
    const a = initializing('a', GOSSIP_SETTINGS);
    const round = (d: Error) => {
      const responses = responsesOf(withExpect('b'), withExpect('c')).set('d:1', d);
      return step(a, { kind: 'identified', responses }, { node: null, gossip: GOSSIP });
    };
    expect(round(new RaftError('ERR_NOT_STARTED', ''))?.kind).toBe('pause');
    expect(round(new RaftError('ERR_DIAL', ''))).toEqual(CREATE);
  });

  it('fails, and is not suggested, while gossip remembers a member', () => {
    const a = initializing('a', GOSSIP_SETTINGS);
    const view = { node: null, gossip: { ...GOSSIP, members: [{ id: 'x', clusterID: 'old' }] } };
    const effect = runRounds(a, withExpect('b'), withExpect('c'), view);
    expect(effect).toMatchObject(refused('gossip remembers the members x'));
    expect(a.waitingFor).not.toMatch('init');
  });

  it.each([{ join: [] }, { expect: 0 }, { expect: 3, isVoter: false }])(
    'is rejected on a replica with %o',
    (settings) => {
      expect(() => replica('a', settings).assertCanInit()).toThrow('a can only join a cluster');
    },
  );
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
