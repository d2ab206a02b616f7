import { describe, expect, it } from 'vitest';
import { RaftError } from '../../internal/raft-error.ts';
import type { IdentityAnswer, Introduction } from './founding.ts';
import type { NodeView, PhaseEffect, PhaseInput, PhaseSettings, View } from './phase-types.ts';
import { Phases } from './phases.ts';

const peers = new Map(['a', 'b', 'c'].map((id) => [id, `${id}:1`]));
const EMPTY: View = { node: null, rumours: null };
const NODE: NodeView = { leader: '', clusterID: '', members: [], voters: 0, hasLog: false };
const damage = { error: new Error('log 3'), members: [], clusterID: '' };

function replica(id: string, more: Partial<PhaseSettings> = {}): Phases {
  const flags = { isVoter: true, hasData: false, backupSource: '', wasDamaged: false };
  const names = { id, process: `${id}1`, cluster: 'orders' };
  return new Phases({ ...names, ...flags, peers, join: null, expect: null, damage: null, ...more });
}

const said = (id: string, more: Partial<PhaseSettings> = {}): Introduction =>
  replica(id, more).introduce('', EMPTY);
const member = (id: string): Introduction => {
  return { ...said(id, { hasData: true }), clusterID: 'one', voters: 3, leaderAddress: 'b:1' };
};

function step(phases: Phases, input: PhaseInput, view = EMPTY): PhaseEffect | undefined {
  return phases.step(input, view).find(({ kind }) => kind !== 'log');
}

/** What a does when b and c have given these answers in two rounds, or in one if that is enough. */
function meet(a: Phases, b: IdentityAnswer, c: IdentityAnswer): PhaseEffect | undefined {
  const answers = new Map(Object.entries({ 'b:1': b, 'c:1': c }));
  const first = step(a, { kind: 'answered', answers });
  return first?.kind === 'pause' ? step(a, { kind: 'answered', answers }) : first;
}

describe('an empty replica', () => {
  it('says the error of each peer that it waits for', () => {
    const a = replica('a');
    meet(a, new Error('refused'), new Error('timeout'));
    expect(a.waitsFor).toBe('b does not answer: refused; c does not answer: timeout');
  });

  it('says the error of each address that gossip has told it', () => {
    const a = replica('a', { peers: new Map([['a', 'a:1']]), expect: 3 });
    const [others, founders] = [new Map([['b', 'b:1']]), new Map([['b', 3]])];
    const rumours = { others, founders, members: [], lastError: null };
    const answers = new Map([['b:1', new Error('b:1 refused')]]);
    step(a, { kind: 'answered', answers }, { node: null, rumours });
    expect(a.waitsFor).toMatch(/^2 of 3 replicas are there.*b:1 refused/);
  });

  it('founds and joins only under its own name', () => {
    const a = replica('a');
    expect(meet(a, said('b', { cluster: 'users' }), said('c'))?.kind).toBe('pause');
    expect(meet(a, { ...member('b'), clusterName: 'users' }, said('c'))?.kind).toBe('pause');
    expect(a.waitsFor).toMatch('cluster "orders" at b:1, got one of "users"');
    expect(meet(a, said('b'), said('c'))).toEqual({ kind: 'start', founders: peers });
  });

  it('founds alone if it is the first with a backup, and else waits for that one', () => {
    const backupSource = 'monday';
    const a = replica('a', { backupSource });
    const founders = new Map([['a', 'a:1']]);
    expect(meet(a, said('b', { backupSource }), said('c'))).toEqual({ kind: 'start', founders });
    expect(a.introduce('', EMPTY).hasData).toBe(true);
    const without = replica('a');
    meet(without, said('b', { backupSource }), said('c', { backupSource }));
    expect(without.waitsFor).toBe('b restores its backup');
  });

  it('uses its backup only if all founders answer and none has data', () => {
    const a = replica('a', { backupSource: 'monday' });
    expect(meet(a, said('b'), new Error('refused'))?.kind).toBe('pause');
    expect(meet(a, member('b'), said('c'))).toMatchObject({ kind: 'askLeader', isRunning: false });
  });

  it('joins although another replica has the address of a founder that gossip remembers', () => {
    const a = replica('a', { peers: new Map([['a', 'a:1']]), expect: 3 });
    const others = new Map(Object.entries({ b: 'b:1', c: 'c:1' }));
    const founders = new Map(Object.entries({ b: 3, c: 3 }));
    const rumours = { others, founders, members: ['b', 'c'], lastError: null };
    const answers = new Map(Object.entries({ 'b:1': member('b'), 'c:1': member('d') }));
    const next = step(a, { kind: 'answered', answers }, { node: null, rumours });
    expect(next).toMatchObject({ kind: 'askLeader' });
  });

  it('founds with neither of two different backups', () => {
    const a = replica('a', { backupSource: 'monday' });
    meet(a, said('b', { backupSource: 'friday' }), said('c'));
    expect(a.waitsFor).toBe('expected one backup to restore, but a has monday, b has friday');
  });

  it('says that it has data while it writes the first configuration', () => {
    const a = replica('a');
    meet(a, said('b'), said('c'));
    expect(a.introduce('', EMPTY).hasData).toBe(true);
  });

  it('starts its node for the cluster whose leader it has asked', () => {
    const a = replica('a');
    expect(meet(a, member('b'), member('c'))).toMatchObject({ kind: 'askLeader' });
    expect(a.chosenID).toBe('one');
  });

  it('asks no leader of another cluster to remove it when it is damaged', () => {
    const a = replica('a', { damage: { ...damage, clusterID: 'two' } });
    expect(meet(a, member('b'), member('c'))).toMatchObject({ kind: 'pause' });
  });

  it('founds although a peer has started again with a term and nothing else', () => {
    const b = replica('b', { hasData: true }).introduce('a1', { ...EMPTY, node: NODE });
    expect(meet(replica('a'), b, said('c'))).toEqual({ kind: 'start', founders: peers });
  });

  it('never founds after damaged data was moved aside', () => {
    expect(meet(replica('a', { wasDamaged: true }), said('b'), said('c'))?.kind).toBe('pause');
  });
});

it('a damaged replica keeps its data until it is removed, and then never founds', () => {
  const a = replica('a', { damage });
  expect(a.introduce('', EMPTY)).toMatchObject({ hasData: true, isDamaged: true });
  const removal = { kind: 'askLeader', leader: 'b:1', isRunning: false };
  expect(meet(a, member('b'), member('c'))).toEqual(removal);
  expect(step(a, { kind: 'decided', error: new Error('no majority') })?.kind).toBe('pause');
  expect(a.waitsFor).toMatch(/log 3.*no majority/);
  expect(step(a, { kind: 'decided', error: null })).toEqual({ kind: 'clear' });
  step(a, { kind: 'cleared' });
  expect(meet(a, said('b'), said('c'))?.kind).toBe('pause');
});

it('what a replica waits for quotes no error of its state machine; its log does', () => {
  const a = replica('a', { hasData: true });
  const view = { ...EMPTY, node: { ...NODE, leader: 'b:1' } };
  step(a, { kind: 'started' }, view);
  const error = new RaftError('ERR_SERVER_NOT_READY', 'it failed 3 times (secret)');
  expect(a.step({ kind: 'decided', error }, view)[0]).toMatchObject({ fields: { error } });
  expect(a.waitsFor).toMatch(/^the leader has not admitted it(?!.*secret)/);
});

it('a replica that has caught up is ready only when it lacks nothing', () => {
  const a = replica('a', { hasData: true });
  const view = { ...EMPTY, node: { ...NODE, leader: 'b:1' } };
  step(a, { kind: 'started' }, view);
  step(a, { kind: 'decided', error: null }, view);
  expect(step(a, { kind: 'caughtUp', lacks: 'its vote' }, view)?.kind).toBe('catchUp');
  expect([a.isReady, a.waitsFor]).toEqual([false, 'its vote']);
  step(a, { kind: 'caughtUp', lacks: null }, view);
  expect([a.isReady, a.waitsFor]).toEqual([true, null]);
});
