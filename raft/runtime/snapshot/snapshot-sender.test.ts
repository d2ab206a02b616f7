import { describe, expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { newLeader, peerOf, voters } from '../../../dev/fixtures/core.ts';
import { turn, VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { newInmemTransport } from '../../../transport/inmem-transport.ts';
import { encodeConfiguration, encodePeers } from '../../configuration-codec.ts';
import type { EffectOf } from '../../core/shared/effect.ts';
import type { PeerInput } from '../../core/shared/input.ts';
import type { Progress } from '../../core/shared/state-parts.ts';
import { InstallSnapshotResponse } from '../../ports/messages.ts';
import type { SnapshotMeta, SnapshotStore } from '../../ports/snapshot.ts';
import type { Transport } from '../../ports/transport.ts';
import { SnapshotSender } from './snapshot-sender.ts';

function snapshotStore(reader: AsyncIterable<Uint8Array> | null): SnapshotStore {
  const meta: SnapshotMeta = {
    version: 1,
    id: 'snap',
    index: 7,
    term: 1,
    peers: null,
    // Deliberately differs from the leader's current configuration.
    configuration: voters('a', 'b'),
    configurationIndex: 1,
    size: 3,
  };
  return {
    create: () => {
      throw new Error('nothing is written here');
    },
    list: () => (reader === null ? [] : [meta]),
    open: () => {
      if (reader === null) throw new Error('no snapshot');
      return { meta, reader };
    },
  };
}

function effectFor(peer: Progress, index = 7): EffectOf<'sendSnapshot'> {
  return { kind: 'sendSnapshot', peer, epoch: peer.epoch, round: 4, index, term: 1 };
}

function setUp(reader: AsyncIterable<Uint8Array> | null = null) {
  const { node, leadership } = newLeader();
  const peer = peerOf(node, 'b');
  const inputs: PeerInput[] = [];
  const fatal: Error[] = [];
  const snaps = snapshotStore(reader);
  const trans: Transport = newInmemTransport('a:1')[1];
  const context = newContext({
    node,
    trans,
    snaps,
    clock: Object.assign(new VirtualTime().clock, { monotonicMs: () => 42 }),
    stepPeer: (input) => void inputs.push(input),
    fail: (error) => void fatal.push(error),
  });
  const sender = new SnapshotSender(context);
  return { node, leadership, peer, sender, trans, inputs, snaps, fatal };
}

describe('SnapshotSender', () => {
  function readerOf() {
    const state = { isOver: false };
    async function* read() {
      try {
        yield new Uint8Array(3);
      } finally {
        state.isOver = true;
      }
    }
    return { state, reader: read() };
  }

  it('sends the metadata and releases the reader, even if partly read', async () => {
    for (const reads of [true, false]) {
      const { state, reader } = readerOf();
      const { sender, trans, peer, inputs } = setUp(reader);
      let request: unknown;
      trans.installSnapshot = async (_id, _address, args, data) => {
        request = args;
        for await (const chunk of data) {
          if (!reads) break;
          expect(chunk).toHaveLength(3);
        }
        return new InstallSnapshotResponse({ term: 1, success: true });
      };
      sender.send(effectFor(peer));
      await turn();
      expect(request).toMatchObject({
        lastLogIndex: 7,
        lastLogTerm: 1,
        configuration: encodeConfiguration(voters('a', 'b')),
        configurationIndex: 1,
        peers: encodePeers(voters('a', 'b'), trans),
        snapshotVersion: 1,
        size: 3,
      });
      expect(inputs).toMatchObject([{ kind: 'snapshotReply', index: 7, round: 4, sentAtMs: 42 }]);
      expect(state.isOver).toBe(true);
    }
  });

  // The leader's log has the entries 1 and 2, and its snapshot ends at 1.
  it.each([
    ['the requested snapshot, not a pending restore', [9, 1], ['1']],
    ['the requested snapshot, not a newer one that was unreadable at startup', [2, 1], ['1']],
    ['a newer snapshot matching the log if the requested one is gone', [2], ['2']],
    ['nothing if the store holds only a pending restore', [9], []],
  ])('sends %s', async (_what, indexes, expected) => {
    const { node, sender, snaps, peer, fatal } = setUp(readerOf().reader);
    const { meta } = await snaps.open('snap');
    const term = node.terms.termAt(2) ?? 0;
    snaps.list = () =>
      indexes.map((index) => ({ ...meta, id: `${index}`, index, term: index > 1 ? term : 1 }));
    const opened: string[] = [];
    snaps.open = (id) => {
      opened.push(id);
      return { meta, reader: readerOf().reader };
    };
    await sender.send(effectFor(peer, 1));
    expect([opened, fatal]).toEqual([expected, []]);
  });

  it('reports a transport error as a failed reply', async () => {
    const { state, reader } = readerOf();
    const failing = setUp(reader);
    failing.trans.installSnapshot = () => {
      throw new Error('refused');
    };
    failing.sender.send(effectFor(failing.peer));
    await turn();
    expect(failing.inputs).toMatchObject([
      { kind: 'snapshotReply', outcome: { error: { message: 'refused' } } },
    ]);
    expect((await reader.next()).done).toBe(true);
    expect(state.isOver).toBe(false);
  });

  it('stops the node with recovery advice instead of sending a corrupt snapshot', async () => {
    const { sender, snaps, trans, fatal, peer } = setUp(readerOf().reader);
    let calls = 0;
    trans.installSnapshot = async () => {
      calls += 1;
      return new InstallSnapshotResponse({});
    };
    snaps.open = () => Promise.reject(new RaftError('ERR_SNAPSHOT_CORRUPT', 'CRC mismatch'));
    sender.send(effectFor(peer));
    await turn();
    expect(calls).toBe(0);
    expect(fatal.map(String)).toEqual([
      expect.stringMatching(/snapshot \S+ is corrupt on disk: CRC mismatch; .*quorate verify/),
    ]);
  });

  it('sends nothing and releases the reader after leadership is lost', async () => {
    const { reader } = readerOf();
    const { sender, node, trans, peer, inputs } = setUp(reader);
    let calls = 0;
    trans.installSnapshot = async () => {
      calls += 1;
      return new InstallSnapshotResponse({});
    };
    sender.send(effectFor(peer));
    node.leadership = null;
    await turn();
    expect([calls, inputs]).toEqual([0, []]);
    expect((await reader.next()).done).toBe(true);
  });
});
