import { describe, expect, it } from 'vitest';
import { randomInteger, seededRandom } from '../../internal/random.ts';
import { Founding, type IdentityAnswer, type Introduction } from './founding.ts';

const peers = new Map(['a', 'b', 'c'].map((id) => [id, `${id}:1`]));

function replica(id: string, more: Partial<Introduction> = {}): Introduction {
  return {
    id,
    process: `${id}1`,
    peers: 'a b c',
    clusterName: '',
    hasData: false,
    isDamaged: false,
    backupSource: '',
    clusterID: '',
    voters: 0,
    leaderAddress: '',
    knowsYou: false,
    ...more,
  };
}

const answersOf = (...answers: Introduction[]): Map<string, IdentityAnswer> =>
  new Map(answers.map((answer) => [answer.id, answer]));
const member = { hasData: true, clusterID: 'one', voters: 3 };

describe('a replica without data', () => {
  it('founds a cluster when all were there and empty at one moment', () => {
    const first = new Founding(replica('a'), peers);
    const second = new Founding(replica('b'), peers);
    expect(first.step(answersOf(replica('b'), replica('c'))).kind).toBe('wait');
    expect(first.step(answersOf(replica('b'), replica('c', { process: 'c2' }))).kind).toBe('wait');
    const all = answersOf(replica('b'), replica('c', { process: 'c2' }));
    expect(first.step(all)).toEqual({ kind: 'found' });
    const others = answersOf(replica('a'), replica('c'));
    expect([second.step(others).kind, second.step(others).kind]).toEqual(['wait', 'start']);
  });

  it('waits for all, and says for whom and why', () => {
    const founding = new Founding(replica('a'), peers);
    const reasonOf = (answers: Map<string, IdentityAnswer>) => founding.step(answers);
    const silent = answersOf(replica('b')).set('c', new Error('connection refused'));
    const cause = Object.assign(new Error('no such name'), { code: 'ENOTFOUND' });
    const hidden = answersOf(replica('b')).set('c', new Error('dial tcp c.cfg', { cause }));
    expect(reasonOf(hidden)).toMatchObject({ reason: expect.stringMatching(/publishNotReady/) });
    const reason = 'c does not answer: connection refused';
    expect([reasonOf(silent), reasonOf(silent)]).toEqual([
      { kind: 'wait', reason },
      { kind: 'wait', reason },
    ]);
    expect(reasonOf(answersOf(replica('b'), replica('c', { peers: 'a b' })))).toEqual({
      kind: 'wait',
      reason: 'c was started with other peers: a b, here a b c',
    });
    expect(reasonOf(new Map([['b', replica('c')]]))).toEqual({
      kind: 'wait',
      reason: 'b:1 should be b, but is c',
    });
  });

  it('joins no cluster while its peers belong to several', () => {
    const founding = new Founding(replica('c'), peers);
    const others = [replica('a', member), replica('b', { ...member, clusterID: 'two' })];
    expect(founding.step(answersOf(...others))).toEqual({
      kind: 'wait',
      reason: 'the peers belong to several clusters: a to one, b to two',
    });
  });

  it('founds although a waiting founder has got a term from another cluster', () => {
    const founding = new Founding(replica('a'), peers);
    const answers = answersOf(replica('b'), replica('c', { hasData: true, knowsYou: true }));
    expect([founding.step(answers).kind, founding.step(answers).kind]).toEqual(['wait', 'found']);
  });

  it.each<[string, string, Introduction[]]>([
    ['start', 'was there when it was founded', [replica('a', { ...member, knowsYou: true })]],
    ['start', 'has not had a leader', [replica('a', { hasData: true, voters: 3 }), replica('b')]],
    ['replace', 'has had a leader', [replica('a', member), replica('b', member)]],
    ['replace', 'may have had one, as a member is silent', [replica('a', { hasData: true })]],
  ])('has to %s when the cluster %s', (kind, _name, members) => {
    const founding = new Founding(replica('c'), peers);
    expect(founding.step(answersOf(...members))).toEqual({ kind });
  });

  it('waits while the others still read their data: there may have been a leader', () => {
    const founding = new Founding(replica('c'), peers);
    const others = [replica('a', { hasData: true }), replica('b', { hasData: true })];
    const reason = 'a has not read its data yet';
    expect(founding.step(answersOf(...others))).toEqual({ kind: 'wait', reason });
  });

  it('starts when the other one of two voters has everything', () => {
    const pair = new Map([...peers].slice(0, 2));
    const founding = new Founding(replica('b'), pair);
    expect(founding.step(answersOf(replica('a', { ...member, voters: 2 })))).toEqual({
      kind: 'start',
    });
  });

  it('never founds a cluster while one of them has data, when disks are wiped too', () => {
    for (let seed = 1; seed <= 2000; seed += 1) {
      const random = seededRandom(seed);
      const ids = [...peers.keys()];
      const disks = new Map(ids.map((id) => [id, { hasData: random.next() < 0.5, life: 1 }]));
      const wasCluster = [...disks.values()].some(({ hasData }) => hasData);
      const founding = new Founding(replica('a'), peers);
      Object.assign(disks.get('a') ?? {}, { hasData: false });
      for (let round = 0; round < 10; round += 1) {
        const answers = new Map<string, IdentityAnswer>();
        for (const id of ['b', 'c']) {
          const disk = disks.get(id) ?? { hasData: false, life: 0 };
          const isSilent = random.next() < 0.3;
          const facts = replica(id, { hasData: disk.hasData, process: `${id}${disk.life}` });
          answers.set(id, isSilent ? new Error('silent') : facts);
          const victim = disks.get(ids[randomInteger(random, 1, 2)] ?? '');
          const others = [...disks.values()].filter((other) => other !== victim);
          // Somebody always keeps what was written.
          const isSafe = others.some(({ hasData }) => hasData);
          if (victim !== undefined && isSafe && random.next() < 0.2) {
            Object.assign(victim, { hasData: false, life: victim.life + 1 });
          }
          // The survivor fills a disk again.
          if (victim !== undefined && isSafe && random.next() < 0.2) victim.hasData = true;
        }
        const hasData = [...disks.values()].some((disk) => disk.hasData);
        if (founding.step(answers).kind === 'found') expect(hasData, `seed ${seed}`).toBe(false);
        if (wasCluster && !hasData) break;
      }
    }
  });
});
