import { describe, expect, it } from 'vitest';
import { kindsOf, theOnly } from '../../../dev/fixtures/core.ts';
import { add, answered, mainLane, settled } from '../../../dev/fixtures/new-server.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { LogType } from '../../ports/log.ts';
import { FormerMembers, isFormerMember, MAX_FORMER_MEMBERS } from './former-members.ts';

const d = { id: 'd', address: 'd:1', removedAt: 9, held: 5 };

/** What a follower learns from a no-op with these data. */
function listIn(data: Uint8Array | null) {
  const members = new FormerMembers();
  members.noteNoop({ type: LogType.LogNoop, data });
  return members.list;
}

describe('the list of former members', () => {
  it('keeps the last removal of a server, and the most that it held', () => {
    const list = new FormerMembers();
    list.add({ ...d, address: 'new:1', removedAt: 20, held: null });
    list.add(d);
    const expected = { ...d, address: 'new:1', removedAt: 20 };
    expect(listIn(list.encode())).toEqual([expected]);
  });

  it('forgets the oldest removal when it is full', () => {
    const list = new FormerMembers();
    for (let at = 0; at <= MAX_FORMER_MEMBERS; at += 1) {
      list.add({ ...d, id: `s${at}`, removedAt: at });
    }
    expect([list.get('s0'), list.get('s1')?.id]).toEqual([undefined, 's1']);
  });

  it.each(['[', '{}', '[null]', JSON.stringify([{ ...d, removedAt: -1 }])])(
    'skips the malformed %s',
    (text) => {
      expect(listIn(utf8(`former-members=${text}`))).toEqual([]);
    },
  );
});

describe('a server with the id of a former member', () => {
  it.each([
    ['d:1', 5, 4, false],
    ['d:1', 5, 5, true],
    ['d:1', 5, 10, true],
    ['x:1', 5, 4, false],
    ['x:1', 5, 5, true],
    ['x:1', 5, 10, false],
    ['x:1', null, 8, false],
    ['x:1', null, 9, true],
  ])('at %s, which held %s and has %i entries, is that member: %s', (address, held, last, is) => {
    expect(isFormerMember({ ...d, held }, address, last)).toBe(is);
  });

  it('may have a newer term, which the leader follows', () => {
    const node = settled();
    node.formerMembers.add({ ...d, held: 1 });
    const out = answered(node, add(node, 'd'), { lastLog: 1, term: 9 });
    expect(out.list).toContainEqual({ kind: 'post', input: expect.objectContaining({ term: 9 }) });
  });

  it('is refused with a longer log than the leader, if it was a follower at its removal', () => {
    const node = settled();
    node.formerMembers.add({ ...d, held: 1 });
    const out = answered(node, add(node, 'd'), { lastLog: 50, term: 2 });
    expect(kindsOf(out)).toEqual(['post']);
    expect(theOnly(mainLane(node, out), 'fail').error.message).toContain('not of this cluster');
  });
});
