import { beforeEach, describe, expect, it } from 'vitest';
import { concatBytes } from '../../internal/bytes.ts';
import { type LogFields, silentLogger } from '../../internal/log/logger.ts';
import {
  AppendEntriesRequest,
  AppendEntriesResponse,
  InstallSnapshotRequest,
} from '../../raft/ports/messages.ts';
import type { RPC } from '../../raft/ports/transport.ts';
import { newVirtualClock, type VirtualClock } from '../../testing/kit/virtual-clock.ts';
import { Inbox } from '../inbox.ts';
import type { StreamConnection } from '../stream/stream-layer.ts';
import { TRANSPORT_LIMITS } from '../transport-limits.ts';
import { ConnectionLimiter, type ConnectionLimits } from './connection-limiter.ts';
import { silentNetInstruments } from './net-telemetry.ts';
import { ServerConnection } from './server-connection.ts';
import { encodeRequest } from './wire.ts';

const STALL_TIMEOUT_MS = 1000;
/** Sizes of a few KiB stay below the per-connection backpressure threshold. */
const KIB = 1024;

/** The far end of a connection. */
class Peer implements StreamConnection {
  readonly localAddress = 'local:1';
  readonly remoteAddress = 'untrusted:1';
  readonly closed = Promise.resolve();
  readonly connection: ServerConnection;
  isOpen = true;
  isPaused = false;

  constructor() {
    const context = { inbox, limiter, clock, logger, timeFormat: 'binary' } as const;
    const none = {
      sharesEntries: () => true,
      heartbeatHandler: () => null,
      instruments: () => silentNetInstruments,
    };
    this.connection = new ServerConnection(this, { ...context, ...none, limits: TRANSPORT_LIMITS });
  }

  send(...parts: Uint8Array[]): void {
    if (this.isOpen) this.connection.received(concatBytes(parts));
  }

  start(): void {}
  write(): boolean {
    return true;
  }
  pause(): void {
    this.isPaused = true;
  }
  resume(): void {
    this.isPaused = false;
  }
  end(): void {
    this.isOpen = false;
  }
  destroy(): void {
    this.isOpen = false;
  }
}

let clock: VirtualClock;
let inbox: Inbox;
let limiter: ConnectionLimiter;
let lines: [string, LogFields][];
const write = (fields: LogFields, text: string): void => void lines.push([text, fields]);
const logger = { ...silentLogger, warn: write, error: write };

function setLimits(changes: Partial<ConnectionLimits>): void {
  const all = { maxConnections: 5, maxBytes: 1e9, silenceMs: STALL_TIMEOUT_MS, ...changes };
  limiter = new ConnectionLimiter(all, clock, logger);
}

beforeEach(() => {
  clock = newVirtualClock();
  inbox = new Inbox(100);
  lines = [];
  setLimits({});
});

const request = encodeRequest(new AppendEntriesRequest({ term: 1 }));
/** The first 10 KiB of a very large request. */
const partial = concatBytes([
  Uint8Array.of(0, 0x81, 0xa1, 0x78, 0xc6, 0x07, 0xf0, 0, 0),
  new Uint8Array(10 * KIB),
]);

function nextRPC(): RPC {
  return inbox.tryReceive()?.value ?? expect.fail('no request');
}

function openStates(peers: readonly Peer[]): boolean[] {
  return peers.map(({ isOpen }) => isOpen);
}

describe('ConnectionLimiter stall timeout', () => {
  it.each([
    ['part of its body', partial],
    ['its type byte', Uint8Array.of(0)],
  ])('closes only the connection whose message stalls after %s', async (_what, bytes) => {
    const untrusted = new Peer();
    const idle = new Peer();
    idle.send(request);
    untrusted.send(bytes);
    await clock.sleep(STALL_TIMEOUT_MS / 2);
    expect(untrusted.isOpen).toBe(true);
    await clock.sleep(2 * STALL_TIMEOUT_MS);
    expect(openStates([untrusted, idle])).toEqual([false, true]);
    const [[, { error }] = expect.fail()] = lines;
    expect(String(error)).toContain('untrusted:1 stalled mid-message');
  });

  it('does not time out a slow message that keeps making progress', async () => {
    const slow = new Peer();
    for (const byte of request) {
      slow.send(Uint8Array.of(byte));
      await clock.sleep(STALL_TIMEOUT_MS * 0.9);
    }
    expect(slow.isOpen).toBe(true);
    nextRPC();
  });

  it('does not time out a partial message under backpressure', async () => {
    inbox = new Inbox(1);
    const peer = new Peer();
    peer.send(request, request, partial);
    await clock.sleep(5 * STALL_TIMEOUT_MS);
    expect(peer.isOpen).toBe(true);
  });

  it('closes without logging when a snapshot stalls after its response was sent', async () => {
    const peer = new Peer();
    peer.send(encodeRequest(new InstallSnapshotRequest({ size: 10 })));
    await clock.sleep(5 * STALL_TIMEOUT_MS);
    expect(peer.isOpen).toBe(true);
    nextRPC().respond(null, new Error('no'));
    peer.send(Uint8Array.of(1));
    await clock.sleep(5 * STALL_TIMEOUT_MS);
    expect(peer.isOpen).toBe(false);
    expect(lines).toEqual([]);
  });
});

describe('ConnectionLimiter partial message limit', () => {
  it('evicts the least recently used connection when partial messages exceed maxBytes', () => {
    setLimits({ maxBytes: 25 * KIB });
    const peers = [new Peer(), new Peer(), new Peer()];
    const [member, first] = peers;
    first?.send(partial);
    peers[2]?.send(partial);
    member?.send(request, partial);
    expect(openStates(peers)).toEqual([true, false, true]);
    expect(lines).toHaveLength(1);
  });

  it('does not evict a previously idle member that has just started a message', () => {
    setLimits({ maxBytes: 25 * KIB });
    const peers = [new Peer(), new Peer(), new Peer()];
    const [member, ...untrustedPeers] = peers;
    member?.send(request);
    for (const untrusted of untrustedPeers) untrusted.send(request, partial);
    member?.send(partial);
    expect(openStates(peers)).toEqual([true, false, true]);
  });

  it('allows a single message to exceed maxBytes', () => {
    setLimits({ maxBytes: 25 * KIB });
    const other = new Peer();
    const peer = new Peer();
    other.send(partial);
    peer.send(partial);
    for (let i = 0; i < 10; i += 1) peer.send(new Uint8Array(10 * KIB));
    expect(openStates([peer, other])).toEqual([true, false]);
  });

  it('releases buffered bytes when a message completes or its connection closes', () => {
    setLimits({ maxBytes: 25 * KIB, maxConnections: 100 });
    for (let i = 0; i < 10; i += 1) {
      const gone = new Peer();
      const whole = new Peer();
      gone.send(partial);
      whole.send(request.subarray(0, 20));
      whole.send(request.subarray(20));
      gone.connection.destroy();
      expect(whole.isOpen).toBe(true);
    }
    expect(lines).toEqual([]);
  });
});

describe('ConnectionLimiter request queue', () => {
  it('applies backpressure only to connections with large requests when full', async () => {
    setLimits({ maxBytes: 2 * request.length });
    const member = new Peer();
    const large = new Peer();
    member.send(request, request);
    const many = Math.ceil((1100 * KIB) / request.length);
    large.send(...Array.from({ length: many }, () => request));
    expect(large.isPaused).toBe(true);
    member.send(request);
    for (let i = 0; i < 3; i += 1) nextRPC().respond(new AppendEntriesResponse({}), null);
    expect(inbox.tryReceive()).toBeUndefined();
    await clock.sleep(1);
    nextRPC();
    expect(openStates([member, large])).toEqual([true, true]);
  });
});

describe('ConnectionLimiter connection limit', () => {
  it('first evicts connections that have never sent a request', () => {
    const member = new Peer();
    member.send(request);
    const untrustedPeers = Array.from({ length: 20 }, () => new Peer());
    const late = new Peer();
    late.send(request);
    untrustedPeers.push(...Array.from({ length: 20 }, () => new Peer()));
    expect(openStates([member, late])).toEqual([true, true]);
    expect(untrustedPeers.filter(({ isOpen }) => isOpen)).toHaveLength(3);
    // The warning is rate-limited, so untrusted clients cannot flood the log.
    expect(lines).toHaveLength(1);
  });

  it('evicts the least recently used connection when all have sent requests', () => {
    const peers = Array.from({ length: 5 }, () => new Peer());
    for (const peer of peers) peer.send(request);
    peers[0]?.send(request);
    new Peer().send(request);
    expect(openStates(peers)).toEqual([true, false, true, true, true]);
  });
});
