import { utf8 } from '../../internal/bytes.ts';
import { AppendEntriesRequest, AppendEntriesResponse } from '../../raft/ports/messages.ts';
import { assertEqual } from './compare.ts';
import type { Checks } from './conformance.ts';
import {
  answerNext,
  appendResponse,
  begun,
  entry,
  exchange,
  rpcHeader,
  type TransportPair,
} from './transport-fixture.ts';

/** Fails unless the entries arrive as they were sent, with null and empty told apart. */
async function sendExactly(
  { caller, server }: TransportPair,
  entries: AppendEntriesRequest['entries'],
): Promise<void> {
  const request = new AppendEntriesRequest({ rpcHeader, term: 1, prevLogEntry: 1, entries });
  const answering = begun(answerNext(server, appendResponse(1)));
  await caller.appendEntries('id', server.localAddr(), request);
  assertEqual('request', await answering, { entries });
}

/** Cases about what a protocol that was made for Go may be unable to carry. */
export const details: Checks<TransportPair> = {
  async 'no entries and nil entries stay apart'(pair) {
    for (const entries of [[], null]) await sendExactly(pair, entries);
  },

  'no bytes and nil bytes stay apart in an entry': (pair) =>
    sendExactly(pair, [
      entry(2, new Uint8Array(0)),
      { ...entry(3, new Uint8Array(0)), data: null, extensions: new Uint8Array(0) },
    ]),

  'the ID of the cluster arrives, in a request and in a reply': ({ caller, server }) => {
    const header = { ...rpcHeader, clusterID: utf8('0123456789abcdef0123456789abcdef') };
    return exchange(
      server,
      new AppendEntriesRequest({ rpcHeader: header, term: 1, prevLogEntry: 1 }),
      new AppendEntriesResponse({ rpcHeader: header, term: 1 }),
      (args) => caller.appendEntries('id', server.localAddr(), args),
    );
  },
};
