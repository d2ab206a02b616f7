import { describe, expect, it, vi } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { campaign, effectsOfKind, headerOf, newNode } from '../../../dev/fixtures/core.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { newInmemTransport } from '../../../transport/inmem-transport.ts';
import { RequestVoteResponse } from '../../ports/messages.ts';
import { Outbound } from './outbound.ts';

/** Counts the pre-votes sent to a server that hangs up on pre-votes but responds to votes. */
async function countPreVotes(isWanted: () => boolean): Promise<number> {
  const [, trans] = newInmemTransport('a:1');
  const closed = new RaftError('ERR_CONNECTION_LOST', 'closed');
  const preVote = vi.spyOn(trans, 'requestPreVote').mockRejectedValue(closed);
  const denial = new RequestVoteResponse({ rpcHeader: headerOf('b') });
  vi.spyOn(trans, 'requestVote').mockResolvedValue(denial);
  const node = newNode();
  const [effect = expect.fail('no pre-vote')] = effectsOfKind(campaign(node), 'sendPreVote');
  await new Outbound(newContext({ node, trans })).requestPreVote(effect, isWanted);
  return preVote.mock.calls.length;
}

describe('a pre-vote whose connection was closed', () => {
  it('retries once while the campaign is active', async () => {
    expect(await countPreVotes(() => true)).toBe(2);
  });

  it('does not retry after the campaign has ended', async () => {
    expect(await countPreVotes(() => false)).toBe(1);
  });
});

it('treats an "unexpected command" error as lack of pre-vote support', async () => {
  const [, trans] = newInmemTransport('a:1');
  vi.spyOn(trans, 'requestPreVote').mockRejectedValue(new Error('rpc error: unexpected command'));
  const node = newNode();
  const [effect = expect.fail('no pre-vote')] = effectsOfKind(campaign(node), 'sendPreVote');
  const context = newContext({ node, trans });
  const post = vi.spyOn(context, 'post');
  await new Outbound(context).requestPreVote(effect, () => true);
  expect(post.mock.calls).toMatchObject([
    [{ outcome: { error: { code: 'ERR_PRE_VOTE_UNSUPPORTED' } } }],
  ]);
});
