/**
 * Lets a server get to know another at an unlisted address, for row 4 of the identity rule. Ports
 * often list names and advertise IP addresses, so that every member looks unlisted, and a Raft node
 * has no seeds to ask. It probes the listed addresses instead.
 */
import { utf8ToString } from '../../../internal/bytes.ts';
import { MAX_SERVERS, serverOf } from '../../configuration.ts';
import type { PeerName } from '../../ports/transport.ts';
import type { EffectOf, Effects } from '../shared/effect.ts';
import type { Handler } from '../shared/handler.ts';
import type { NodeState } from '../shared/node-state.ts';
import type { Shown } from '../shared/state-parts.ts';
import { isSamePlace } from './moves.ts';
import { clusterIDIn, judge } from './rule.ts';

/**
 * Makes a server known until the members change. Only a seed, a roll call or a listed member may
 * introduce one. A sender cannot introduce itself.
 */
export function introduce(node: NodeState, { id, address }: PeerName): void {
  const { addresses } = node;
  const others = addresses.introduced.filter((one) => one.id !== id || one.address !== address);
  addresses.introduced = [...others, { id, address }].slice(-MAX_SERVERS);
  node.rejectedPeers.forget({ id, address });
}

/** Probes the listed members about a sender that waits, unless this server has a leader. */
export function askMembers(node: NodeState, about: Shown, nowMs: number, out: Effects): void {
  const { addresses, configurations, self } = node;
  if (node.leaderAddress !== '' || nowMs < addresses.nextQuestionMs) return;
  if (judge(node, about) !== 'wait') return;
  addresses.nextQuestionMs = nowMs + node.config.heartbeatTimeoutMs;
  for (const { id, address } of configurations.latest.servers) {
    if (id !== self.id) out.push({ kind: 'askMember', to: { id, address }, about });
  }
}

/**
 * Returns the probe that shows whether a leader's address is an alias of its listed one, or null if
 * none is needed. Without it, this server would ask for old entries to compare, and a leader that
 * has compacted them would send its snapshot.
 */
export function aliasProbe(node: NodeState, about: Shown): EffectOf<'askMember'> | null {
  const { id, address } = about;
  const { self, configurations, comparedLeader } = node;
  const listed = serverOf(configurations.latest, id) ?? serverOf(configurations.committed, id);
  if (listed === undefined || isSamePlace(self, id, listed.address, address)) return null;
  if (id === comparedLeader.id && address === comparedLeader.address) return null;
  if (id === self.id || judge(node, about) === 'refuse') return null;
  return { kind: 'askMember', to: { id, address: listed.address }, about };
}

/** A listed member introduces the sender if it is the sender, or has the sender's cluster ID. */
export const onMemberAnswer: Handler<'memberAnswer'> = (node, { from, rpcHeader, about }) => {
  if (utf8ToString(rpcHeader.id) !== from) return;
  const address = node.self.decodePeer(rpcHeader.addr ?? new Uint8Array());
  const isSender = from === about.id && address === about.address;
  // A server at its listed address is not a clone.
  if (isSender) node.comparedLeader = { id: from, address };
  // Any other cluster may lack an ID too, so a member without one vouches only for itself.
  const hasSameID = about.clusterID !== '' && about.clusterID === (clusterIDIn(rpcHeader) ?? '');
  if (isSender || hasSameID) introduce(node, about);
};
