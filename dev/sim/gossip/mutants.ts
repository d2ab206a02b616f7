import type { Edit } from '../../planted-bugs/mutant.ts';
import type { Scenario } from './scenarios.ts';

/** A bug planted on purpose in the rules of gossip. */
export interface GossipMutant {
  /** What goes wrong, in one sentence. */
  readonly title: string;
  readonly edits: readonly Edit[];
  /** What finds it. */
  readonly scenario: Scenario;
}

const MEMBERSHIP = 'gossip/core/members/alive-suspect-dead.ts';

export const gossipMutants: readonly GossipMutant[] = [
  {
    title: 'an old alive brings a dead member back',
    edits: [
      {
        file: MEMBERSHIP,
        find: 'if (!hasMoved && alive.incarnation <= member.incarnation) return;',
        replace: 'if (!hasMoved && alive.incarnation < member.incarnation) return;',
      },
    ],
    scenario: 'who is alive does not depend on the order of messages (G1)',
  },
  {
    title: 'a refutation has no higher incarnation than the accusation',
    edits: [
      {
        file: MEMBERSHIP,
        find: 'const next = Math.max(self.incarnation, knownIncarnation) + 1;',
        replace: 'const next = self.incarnation + 1;',
      },
    ],
    scenario: 'a process may restart after its predecessor refuted ten accusations (G1)',
  },
  {
    title: 'the dead of a push/pull are taken as they are',
    edits: [
      {
        file: MEMBERSHIP,
        find: "else onSuspect(node, { kind: 'suspect', incarnation, node: name, from }, now, out);",
        replace: "else onDead(node, { kind: 'dead', incarnation, node: name, from }, now, out);",
      },
    ],
    scenario: 'two halves that were cut apart for 20 s declare nobody dead after that (G2)',
  },
  {
    title: 'a late timer judges before the answers are read',
    edits: [
      {
        file: 'gossip/core/step.ts',
        find: 'if (isLate) timers',
        replace: 'if (isLate && now.ms < 0) timers',
      },
    ],
    scenario: 'a process that stood still accuses nobody to death (G4)',
  },
  {
    title: 'a helper relays the ack under its own number',
    edits: [
      {
        file: 'gossip/core/probing/probe.ts',
        find: "[{ kind: 'ack', seqNo: relay.seqNo, payload: null }]",
        replace: "[{ kind: 'ack', seqNo: ack.seqNo, payload: null }]",
      },
    ],
    scenario: 'one cut link kills nobody, as others relay the probes (G5)',
  },
  {
    title: 'a process answers pings for another name',
    edits: [
      {
        file: 'gossip/core/probing/ping.ts',
        find: "if (ping.node === '' || ping.node === self.name) return true;",
        replace: "if (ping.node !== '-' || self.name === '') return true;",
      },
    ],
    scenario: 'a new process at the address of a dead member does not answer for it (G5)',
  },
  {
    title: 'a member that leaves is taken for one that failed',
    edits: [
      {
        file: MEMBERSHIP,
        find: 'const hasLeft = dead.node === dead.from;',
        replace: "const hasLeft = dead.node === '';",
      },
    ],
    scenario: 'a member that leaves has not failed, though news of it are under way (G6)',
  },
  {
    title: 'the name of a dead member is never free again',
    edits: [{ file: MEMBERSHIP, find: '    node.members.delete(member);\n', replace: '' }],
    scenario: 'a known name at a new address is taken when it is free (G7)',
  },
  {
    title: 'versions are compared after the members were adopted',
    edits: [
      {
        file: 'gossip/core/spreading/push-pull.ts',
        find: '  const problem = findVersionMismatch(node, message);\n',
        replace:
          '  const problem = node.leaving === "no" ? null : findVersionMismatch(node, message);\n',
      },
      {
        file: MEMBERSHIP,
        find: 'if (!versionsFit(node.self.vsn, alive.vsn)) {',
        replace: 'if (!versionsFit(alive.vsn, alive.vsn)) {',
      },
    ],
    scenario: 'a member with other versions is rejected, and nobody learns of it (G8)',
  },
  {
    title: 'failed members are not tried again',
    edits: [
      {
        file: 'gossip/core/spreading/reconnect.ts',
        find: 'if (member !== undefined) tryAgain(node, member, out);',
        replace: 'if (member === node.self) tryAgain(node, member, out);',
      },
    ],
    scenario: 'two halves that were cut apart for an hour find each other (G12)',
  },
];
