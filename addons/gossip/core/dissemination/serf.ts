import { utf8 } from '../../../../internal/bytes.ts';
import {
  decodeSerf,
  encodeSerf,
  type JoinIntent,
  type LeaveIntent,
  type SerfExchange,
  type UserEventMessage,
} from '../../serf-messages.ts';
import type { Effects } from '../effect.ts';
import type { Now } from '../input.ts';
import { listStates, onState } from '../members/shared-state.ts';
import type { GossipNode } from '../node.ts';
import { onQuery, onRelay } from '../queries/respond.ts';
import { maxAcceptedTime } from './recent-messages.ts';

/** Maximum size of an event's name and payload. Go: serf's `UserEventSizeLimit`. */
const MAX_EVENT_BYTES = 9 * 1024;

/** Returns the broadcast queue key for a member's join or leave intent. */
export function intentKey(member: string): string {
  return `intent ${member}`;
}

function sendIntent(node: GossipNode, intent: LeaveIntent | JoinIntent): void {
  node.broadcasts.add(intentKey(intent.node), { kind: 'user', payload: encodeSerf(intent) });
}

function nextIntentTime(node: GossipNode): number {
  node.intentClock += 1;
  node.self.intentTime = node.intentClock - 1;
  return node.self.intentTime;
}

/** Broadcasts a serf join intent, which supersedes any earlier leave intent. */
export function announceJoin(node: GossipNode): void {
  if (!node.config.speaksSerf) return;
  sendIntent(node, { kind: 'join', time: nextIntentTime(node), node: node.self.name });
}

/** Broadcasts a serf leave intent. Without one, serf treats the departure as a failure. */
export function announceLeave(node: GossipNode): void {
  const { name } = node.self;
  sendIntent(node, { kind: 'leave', time: nextIntentTime(node), node: name, prune: false });
}

/** Handles a join or leave intent. Returns true if it is new and should be rebroadcast. */
function onIntent(
  node: GossipNode,
  { time, kind, node: name }: Pick<LeaveIntent | JoinIntent, 'time' | 'kind' | 'node'>,
  out: Effects,
): boolean {
  if (time > maxAcceptedTime(node.intentClock)) return false;
  node.intentClock = Math.max(node.intentClock, time + 1);
  const member = node.members.get(name) ?? node.former.get(name);
  if (member === undefined || time <= member.intentTime) return false;
  if (member === node.self) {
    if (kind === 'leave' && node.leaving === 'no') announceJoin(node);
    return false;
  }
  member.intentTime = time;
  // `serf force-leave`: an operator has declared that the failed member will not return.
  if (kind === 'leave' && member.status === 'dead') {
    member.status = 'left';
    out.push({ kind: 'member', change: 'peer_left', name, keys: [] });
  }
  return true;
}

/** Broadcasts a user event and delivers it locally. */
export function sendEvent(
  node: GossipNode,
  content: Omit<UserEventMessage, 'kind' | 'time'>,
  out: Effects,
): void {
  const event: UserEventMessage = { kind: 'userEvent', time: node.events.nextTime, ...content };
  if (onUserEvent(node, event, out)) broadcastEvent(node, event);
}

function broadcastEvent(node: GossipNode, event: UserEventMessage): void {
  node.broadcasts.add(eventKey(event), { kind: 'user', payload: encodeSerf(event) });
}

function eventKey({ time, name, payload }: UserEventMessage): string {
  return `event ${time} ${name} ${payload.toBase64()}`;
}

/** Delivers an event, unless it was delivered before. */
function onUserEvent(node: GossipNode, event: UserEventMessage, out: Effects): boolean {
  const { name, payload } = event;
  const bytes = utf8(name).length + payload.length;
  if (bytes > MAX_EVENT_BYTES || !node.events.add(eventKey(event), event)) return false;
  out.push({ kind: 'userEvent', name, payload });
  return true;
}

/** Handles a user message (a serf message or member state). Returns false if it is malformed. */
export function onUserMessage(
  node: GossipNode,
  payload: Uint8Array,
  now: Now,
  out: Effects,
): boolean {
  const message = tryDecode(payload, out);
  if (message === 'unreadable') return false;
  if (message === null) return true;
  if (message.kind === 'state') return onState(node, message, now, out);
  if (message.kind === 'query') onQuery(node, message, payload, now, out);
  else if (message.kind === 'relay') onRelay(node, message, now, out);
  else if (message.kind === 'userEvent') {
    if (onUserEvent(node, message, out)) broadcastEvent(node, message);
  } else if (message.kind !== 'exchange') {
    if (onIntent(node, message, out)) sendIntent(node, message);
  }
  return true;
}

function tryDecode(
  payload: Uint8Array,
  out: Effects,
): ReturnType<typeof decodeSerf> | 'unreadable' {
  try {
    return decodeSerf(payload);
  } catch (error) {
    const message = 'ignoring malformed user message';
    out.push({ kind: 'log', level: 'warn', fields: { error }, message });
    return 'unreadable';
  }
}

/** Encodes a push/pull's user state. @param withStates whether the peer supports shared state */
export function encodeExchange(node: GossipNode, withStates: boolean): Uint8Array {
  const members = [...node.members];
  return encodeSerf({
    kind: 'exchange',
    time: node.intentClock,
    intentTimes: new Map(members.map(({ name, intentTime }) => [name, intentTime])),
    left: members.filter(({ status }) => status === 'left').map(({ name }) => name),
    eventTime: node.events.nextTime,
    events: node.events.all,
    queryTime: node.queries.nextTime,
    states: withStates ? listStates(node) : null,
  });
}

/** Decodes a push/pull's user state. Returns `null` if it is empty or not in serf's format. */
export function decodeExchange(userState: Uint8Array, out: Effects): SerfExchange | null {
  const message = userState.length === 0 ? null : tryDecode(userState, out);
  return message !== 'unreadable' && message?.kind === 'exchange' ? message : null;
}

/** Merges a push/pull's user state. @param isFirst whether this node knew no other member before */
export function onExchange(
  node: GossipNode,
  exchange: SerfExchange,
  isFirst: boolean,
  now: Now,
  out: Effects,
): void {
  const { time, eventTime, queryTime, intentTimes, left, events, states } = exchange;
  const { intentClock } = node;
  node.intentClock = Math.max(intentClock, Math.min(time, maxAcceptedTime(intentClock)));
  node.events.witness(eventTime);
  node.queries.witness(queryTime);
  if (isFirst) {
    node.events.ignoreEarlier();
    // Otherwise a replayed query could reinstall a key that was removed before this node started.
    node.queries.ignoreEarlier();
  }
  const leavers = new Set(left);
  for (const [name, intentTime] of intentTimes) {
    const kind = leavers.has(name) ? 'leave' : 'join';
    onIntent(node, { kind, time: intentTime, node: name }, out);
  }
  for (const event of events) onUserEvent(node, event, out);
  // Bound the cost of forged input: deduplicate by owner and stop at the first malformed state.
  for (const state of new Map(states?.map((each) => [each.owner, each])).values()) {
    if (!onState(node, state, now, out)) return;
  }
}
