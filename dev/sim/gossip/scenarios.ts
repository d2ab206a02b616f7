import type { Effects } from '../../../gossip/core/effect.ts';
import { newGossipNode } from '../../../gossip/core/node.ts';
import { step } from '../../../gossip/core/step.ts';
import { MEMBERLIST_VERSIONS, SERF_VERSIONS } from '../../../gossip/core/versions.ts';
import type { AliveMessage } from '../../../gossip/messages.ts';
import { encodeTags } from '../../../gossip/tags.ts';
import type { PacketMessage } from '../../../gossip/wire/packet.ts';
import { assert } from '../../../internal/assert.ts';
import { seededRandom } from '../../../internal/random.ts';
import { SimulatedGossip } from './simulated-gossip.ts';
import { SIMULATED_CONFIG, type SimulatedMember } from './simulated-member.ts';

const HOUR_MS = 3_600_000;

function alive(node: string, incarnation: number, vsn = SERF_VERSIONS): AliveMessage {
  const addr = Uint8Array.of(10, 0, 0, 99);
  return { kind: 'alive', node, incarnation, addr, port: 7946, meta: encodeTags({}), vsn };
}

function ordersOf<T>(items: readonly T[]): T[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, i) => ordersOf(items.toSpliced(i, 1)).map((rest) => [item, ...rest]));
}

function namesOf(members: readonly SimulatedMember[]): string[] {
  return members.map(({ name }) => name);
}

/** What one node thinks of `x` after it received `messages`. */
function verdict(messages: readonly PacketMessage[]): string {
  const self = { ...alive('self', 1), name: 'self', addr: Uint8Array.of(10, 0, 0, 1) };
  const node = newGossipNode(SIMULATED_CONFIG, seededRandom(1), self);
  const out: Effects = [];
  const packet = [alive('x', 1), ...messages];
  step(node, { kind: 'packet', from: self, messages: packet }, { ms: 0, wallMs: 0 }, out);
  const member = node.members.get('x');
  return `${member?.status} ${member?.incarnation}`;
}

/** Starts a cluster; the first two members are the actors of most scenarios. */
function cluster(seed: number, size: number, config = SIMULATED_CONFIG) {
  const sim = new SimulatedGossip(seed);
  const members = sim.startMany(size, { config });
  const [first, second] = members;
  assert(first !== undefined && second !== undefined, 'a scenario needs two members');
  sim.run(5000);
  return { sim, members, first, second };
}

function converges(sim: SimulatedGossip, withinMs: number): void {
  const tookMs = sim.runUntil(() => sim.isConverged(), withinMs);
  assert(tookMs <= withinMs, () => `members see ${sim.views().join('; ')} after ${withinMs} ms`);
}

function nobodyFailed(sim: SimulatedGossip, except: readonly string[] = []): void {
  const failed = sim.told.find((t) => t.change === 'peer_failed' && !except.includes(t.name));
  assert(failed === undefined, () => `${failed?.name} failed for ${failed?.observer}`);
}

function orderOfMessages(): void {
  for (const { incarnation, expected } of [
    { incarnation: 2, expected: 'dead 2' },
    { incarnation: 3, expected: 'alive 3' },
  ]) {
    const messages: PacketMessage[] = [
      alive('x', incarnation),
      { kind: 'suspect', node: 'x', incarnation: 2, from: 'y' },
      { kind: 'dead', node: 'x', incarnation: 2, from: 'y' },
    ];
    for (const order of ordersOf(messages)) {
      const found = verdict([...order, ...order]);
      const kinds = order.map(({ kind }) => kind);
      assert(found === expected, `after ${kinds} x is ${found}, not ${expected}`);
    }
  }
}

function restartAfterRefutations(): void {
  const { sim, first, second } = cluster(1, 3);
  for (let i = 0; i < 10; i += 1) {
    const { incarnation } = second.node.self;
    const accusation: PacketMessage = { kind: 'suspect', node: 'm1', incarnation, from: 'm0' };
    sim.input(second, { kind: 'packet', from: first.endpoint, messages: [accusation] });
  }
  sim.run(5000);
  const known = first.node.members.get('m1')?.incarnation ?? 0;
  assert(known > 10, `the incarnation is ${known} after ten refutations`);
  sim.kill(second);
  sim.run(30_000);
  sim.join(sim.start('m1', 2), first);
  converges(sim, 3000);
  assert(sim.count('peer_alive', 'm1') === 2, 'not everybody was told of the return');
}

function healedCut(): void {
  for (const seed of [1, 2, 3]) {
    const { sim, members } = cluster(seed, 20);
    const names = namesOf(members);
    sim.network.split(names.slice(0, 10), names.slice(10));
    sim.run(20_000);
    assert(sim.count('peer_failed') > 0, 'nobody noticed the cut');
    sim.network.heal();
    sim.told.length = 0;
    converges(sim, 60_000);
    sim.run(60_000);
    nobodyFailed(sim);
  }
}

function pausedProcess(): void {
  for (const durationMs of [1000, 5000, 20_000]) {
    for (let seed = 0; seed < 10; seed += 1) {
      const { sim, first, second } = cluster(seed, 10);
      // A suspicion begins, and its refutation arrives while the process stands still.
      const messages = ['m2', 'm3', 'm4'].map(
        (from): PacketMessage => ({ kind: 'suspect', node: 'm5', incarnation: 1, from }),
      );
      for (const member of [first, second]) {
        sim.input(member, { kind: 'packet', from: first.endpoint, messages });
      }
      second.isPaused = true;
      sim.run(durationMs);
      sim.resume(second);
      converges(sim, 60_000);
      sim.run(30_000);
      nobodyFailed(sim, [second.name]);
    }
  }
}

function cutLink(): void {
  const { sim } = cluster(1, 5);
  sim.network.split(['m1'], ['m2']);
  sim.run(300_000);
  nobodyFailed(sim);
  const unanswered = sim.logs.find((line) => line.includes('Suspect has failed'));
  assert(unanswered === undefined, `a probe through others failed: ${unanswered}`);
}

function reusedAddress(): void {
  const { sim, first, second } = cluster(1, 3);
  sim.kill(second);
  sim.join(sim.start('new', 2), first);
  sim.run(40_000);
  assert(sim.count('peer_failed', 'm1') >= 2, 'a new process keeps the old member alive');
  nobodyFailed(sim, ['m1']);
}

function leaveWithDelays(): void {
  for (let seed = 0; seed < 200; seed += 1) {
    const sim = new SimulatedGossip(seed);
    const [first, leaver] = sim.startMany(5);
    assert(first !== undefined && leaver !== undefined, 'a scenario needs two members');
    sim.network.jitterMs = 300;
    sim.run(3000);
    sim.input(leaver, { kind: 'setMeta', meta: encodeTags({ version: '2' }) });
    sim.input(leaver, { kind: 'leave' });
    // The runtime may look after its seeds meanwhile.
    sim.after(400 + 3 * seed, () => sim.join(leaver, first));
    const tookMs = sim.runUntil(() => sim.left.has(leaver.name), 5000);
    assert(tookMs <= 5000, 'leaving takes too long');
    sim.kill(leaver);
    sim.run(45_000);
    const told = sim.count('peer_left', leaver.name);
    assert(told === 4, `seed ${seed}: ${told} of 4 were told that the member left`);
    nobodyFailed(sim);
  }
}

/** Milliseconds until all see a member again that comes back at another address. */
function returnElsewhere(leaves: boolean, deadNodeReclaimTime: number): number {
  const config = { ...SIMULATED_CONFIG, deadNodeReclaimTime };
  const { sim, first, second } = cluster(3, 3, config);
  if (leaves) {
    sim.input(second, { kind: 'leave' });
    sim.run(5000);
  }
  sim.kill(second);
  sim.join(sim.start(second.name, 50, { config }), first);
  const isBack = () => sim.isConverged() && sim.count('peer_alive', 'm1') === 2;
  return sim.runUntil(isBack, 300_000);
}

function nameAtNewAddress(): void {
  const left = returnElsewhere(true, 0);
  assert(left < 2000, `the name of a member that left is taken after ${left} ms`);
  const usual = returnElsewhere(false, 0);
  assert(usual > 30_000 && usual < 90_000, `the name of a dead member is taken after ${usual} ms`);
  const early = returnElsewhere(false, 1000);
  assert(early < 45_000, `with a reclaim time of a second it takes ${early} ms`);
}

function otherVersions(): void {
  const { sim, first } = cluster(1, 3);
  sim.joinErrors.length = 0;
  const odd = sim.start('odd', 9, { vsn: MEMBERLIST_VERSIONS });
  sim.join(odd, first);
  sim.run(5000);
  const [error] = sim.joinErrors;
  const isClear = /delegate 0 of 0 to 0.*delegate 5 of 2 to 5/.test(error ?? '');
  assert(isClear, `the error does not name both ranges: ${error}`);
  assert(sim.count('new_peer', 'odd') === 0, 'the others know the member that does not fit');
  sim.kill(odd);
  sim.join(sim.start('next', 10), first);
  converges(sim, 5000);
  const ignored = verdict([alive('x', 5, MEMBERLIST_VERSIONS)]);
  assert(ignored === 'alive 1', `a packet brings other versions: ${ignored}`);
}

function hourOfCut(): void {
  const { sim, members } = cluster(1, 6);
  const names = namesOf(members);
  sim.network.split(names.slice(0, 2), names.slice(2));
  sim.run(HOUR_MS);
  sim.network.heal();
  converges(sim, 2 * SIMULATED_CONFIG.pushPullInterval);
}

/** One scenario for each rule that is easy to get wrong. Each throws if the rule is broken. */
export const scenarios = {
  'who is alive does not depend on the order of messages (G1)': orderOfMessages,
  'a process may restart after its predecessor refuted ten accusations (G1)':
    restartAfterRefutations,
  'two halves that were cut apart for 20 s declare nobody dead after that (G2)': healedCut,
  'a process that stood still accuses nobody to death (G4)': pausedProcess,
  'one cut link kills nobody, as others relay the probes (G5)': cutLink,
  'a new process at the address of a dead member does not answer for it (G5)': reusedAddress,
  'a member that leaves has not failed, though news of it are under way (G6)': leaveWithDelays,
  'a known name at a new address is taken when it is free (G7)': nameAtNewAddress,
  'a member with other versions is rejected, and nobody learns of it (G8)': otherVersions,
  'two halves that were cut apart for an hour find each other (G12)': hourOfCut,
} as const satisfies Readonly<Record<string, () => void>>;
