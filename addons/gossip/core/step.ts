import { encodeKeyResult } from '../serf-queries.ts';
import type { PacketMessage } from '../wire/packet.ts';
import type { Endpoint } from './address.ts';
import { onJoin, onPushPull, pushPull } from './dissemination/push-pull.ts';
import { reconnect } from './dissemination/reconnect.ts';
import { gossipRound } from './dissemination/send.ts';
import { onUserMessage, sendEvent } from './dissemination/serf.ts';
import type { Effects } from './effect.ts';
import type { GossipInput, InputOf, Now } from './input.ts';
import {
  announceSelf,
  onAlive,
  onDead,
  onSuspect,
  raiseIncarnation,
} from './members/alive-suspect-dead.ts';
import { onLeave } from './members/leave.ts';
import { publishState } from './members/shared-state.ts';
import type { GossipNode } from './node.ts';
import { onIndirectPing, onPing, onStreamPing } from './probing/ping.ts';
import { onAck, onNack, probeNext } from './probing/probe.ts';
import { respondToQuery } from './queries/respond.ts';

type Handler<K extends GossipInput['kind']> = (
  node: GossipNode,
  input: InputOf<K>,
  now: Now,
  out: Effects,
) => void;

/** The handler for each input. */
const handlers: { readonly [K in GossipInput['kind']]: Handler<K> } = {
  start: onStart,
  timer: onTimer,
  packet: onPacket,
  request: onRequest,
  response: (node, { requestID, message, error }, now, out) => {
    const onReply = node.requests.get(requestID);
    node.requests.delete(requestID);
    onReply?.(message, error, now, out);
  },
  join: (node, input, _now, out) => onJoin(node, input, out),
  leave: (node, _, now, out) => onLeave(node, now, out),
  keyResult: (node, { query, result }, _now, out) =>
    respondToQuery(node, query, encodeKeyResult(result), out),
  setMeta: (node, { meta }) => {
    node.self.meta = meta;
    raiseIncarnation(node);
    announceSelf(node);
  },
  setState: (node, { entries }, now) => publishState(node, entries, now),
  sendEvent: (node, { name, payload, coalesce }, _now, out) =>
    sendEvent(node, { name, payload, coalesce }, out),
};

/**
 * Processes one input synchronously. Appends the resulting effects to `out` in the order in which
 * they must be performed.
 */
export function step<K extends GossipInput['kind']>(
  node: GossipNode,
  input: InputOf<K> & { readonly kind: K },
  now: Now,
  out: Effects,
): void {
  const handler: Handler<K> = handlers[input.kind];
  handler(node, input, now, out);
}

/** When the next `timer` input is due. */
export function nextTimerMs(node: GossipNode): number {
  return node.timers.nextMs;
}

/** Starts the periodic timers with jitter, so that nodes started together avoid lockstep. */
function onStart(node: GossipNode, _: InputOf<'start'>, now: Now): void {
  const { config, random, timers } = node;
  const within = (intervalMs: number) => now.ms + random.next() * intervalMs;
  timers.start(within(config.probeInterval), probeNext);
  timers.start(within(config.gossipInterval), gossipRound);
  timers.start(within(config.pushPullInterval), pushPull);
  timers.start(within(config.reconnectInterval), reconnect);
}

function onTimer(node: GossipNode, _: InputOf<'timer'>, now: Now, out: Effects): void {
  const { timers, config } = node;
  // A late timer means that the process stalled, so responses may be waiting unread.
  const isLate = now.ms - timers.nextMs > config.probeTimeout / 2;
  if (isLate) timers.postponeTimeouts(now.ms + config.probeTimeout);
  for (let due = timers.takeDue(now.ms); due !== null; due = timers.takeDue(now.ms)) {
    due.handler(node, now, out);
  }
}

/**
 * Handles a packet. Responds to at most one probe and skips user messages after a malformed one.
 */
function onPacket(node: GossipNode, input: InputOf<'packet'>, now: Now, out: Effects): void {
  let isProbed = false;
  let isReadable = true;
  for (const message of input.messages) {
    if (message.kind === 'user') {
      // Each malformed message constructs an Error, which is expensive.
      if (isReadable) isReadable = onUserMessage(node, message.payload, now, out);
      continue;
    }
    const isProbe = message.kind === 'ping' || message.kind === 'indirectPing';
    // Each probe triggers an outgoing packet, so allow only one to prevent amplification.
    if (!isProbe || !isProbed) onMessage(node, message, input.from, now, out);
    isProbed ||= isProbe;
  }
}

function onMessage(
  node: GossipNode,
  message: Exclude<PacketMessage, { kind: 'user' }>,
  from: Endpoint,
  now: Now,
  out: Effects,
): void {
  switch (message.kind) {
    case 'ping':
      return onPing(node, message, from, now, out);
    case 'indirectPing':
      return onIndirectPing(node, message, from, now, out);
    case 'ack':
      return onAck(node, message, now, out);
    case 'nack':
      return onNack(node, message);
    case 'alive':
      return onAlive(node, message, now, out);
    case 'suspect':
      return onSuspect(node, message, now, out);
    case 'dead':
      return onDead(node, message, now, out);
  }
}

function onRequest(
  node: GossipNode,
  { requestID, message }: InputOf<'request'>,
  now: Now,
  out: Effects,
): void {
  if (message.kind === 'ping') onStreamPing(node, requestID, message, out);
  else if (message.kind === 'pushPull') onPushPull(node, requestID, message, now, out);
  else {
    if (message.kind === 'user') onUserMessage(node, message.payload, now, out);
    out.push({ kind: 'respond', requestID, message: null });
  }
}
