import { describe, expect, it } from 'vitest';
import { kindsOf, singleEffect } from '../../../dev/fixtures/core.ts';
import {
  add,
  establishedLeader,
  respondToProbe,
  runMainLoop,
} from '../../../dev/fixtures/new-server.ts';
import { utf8 } from '../../../internal/bytes.ts';
import { LogType } from '../../ports/log.ts';
import { FormerMembers, isFormerMember, MAX_FORMER_MEMBERS } from './former-members.ts';

const d = { id: 'd', address: 'd:1', removedAt: 9, held: 5 };

/** Returns the former members that a follower decodes from a no-op payload. */
function decodeList(data: Uint8Array | null) {
  const members = new FormerMembers();
  members.mergeFromNoop({ type: LogType.LogNoop, data });
  return members.list;
}

describe('FormerMembers', () => {
  it('keeps a server’s latest removal and highest known index', () => {
    const list = new FormerMembers();
    list.add({ ...d, address: 'new:1', removedAt: 20, held: null });
    list.add(d);
    const expected = { ...d, address: 'new:1', removedAt: 20 };
    expect(decodeList(list.encode())).toEqual([expected]);
  });

  it('evicts the oldest removal when full', () => {
    const list = new FormerMembers();
    for (let at = 0; at <= MAX_FORMER_MEMBERS; at += 1) {
      list.add({ ...d, id: `s${at}`, removedAt: at });
    }
    expect([list.get('s0'), list.get('s1')?.id]).toEqual([undefined, 's1']);
  });

  it.each(['[', '{}', '[null]', JSON.stringify([{ ...d, removedAt: -1 }])])(
    'ignores the malformed list %s',
    (text) => {
      expect(decodeList(utf8(`former-members=${text}`))).toEqual([]);
    },
  );
});

describe('re-adding a server with a former member’s ID', () => {
  it.each([
    ['d:1', 5, 4, false],
    ['d:1', 5, 5, true],
    ['d:1', 5, 10, true],
    ['x:1', 5, 4, false],
    ['x:1', 5, 5, true],
    ['x:1', 5, 10, false],
    ['x:1', null, 8, false],
    ['x:1', null, 9, true],
  ])(
    'checks identity for address %s, known index %s and last index %i (match: %s)',
    (address, held, last, is) => {
      expect(isFormerMember({ ...d, held }, address, last)).toBe(is);
    },
  );

  it('rejects a former follower whose log is longer than the leader’s', () => {
    const node = establishedLeader();
    node.formerMembers.add({ ...d, held: 1 });
    const out = respondToProbe(node, add(node, 'd'), { lastLog: 50, term: 2 });
    expect(kindsOf(out)).toEqual(['post']);
    expect(singleEffect(runMainLoop(node, out), 'fail').error.message).toContain(
      'does not belong to this cluster',
    );
  });
});
