import { describe, expect, it } from 'vitest';
import { Register } from '../../../dev/sim/replica/register.ts';
import {
  type SimulatedReplica,
  SimulatedReplicas,
} from '../../../dev/sim/replica/simulated-replicas.ts';
import { ServerSuffrage } from '../../../raft/configuration.ts';
import { RaftState } from '../../../raft/state.ts';
import { decodeEntry, encodeEntry } from '../commands/entry.ts';
import { MAX_CONCURRENT_JOINS } from '../membership/leader-duties.ts';
import { RequestKind } from './replica-protocol.ts';

const IDS = ['a', 'b', 'c'];

async function startCluster() {
  const replicas = new SimulatedReplicas({ seed: 1, ids: IDS, machine: () => new Register() });
  replicas.start();
  await replicas.allReady();
  const leader = replicas.replicas.find(({ node }) => node?.raft?.state() === RaftState.Leader);
  const follower = replicas.replicas.find((replica) => replica !== leader);
  if (leader === undefined || follower === undefined) throw new Error('expected a leader');
  const applicant = (id: string, address: string, process = '') => {
    return { id, address, expect: 0, isVoter: true, process, supportedVersions: [] };
  };
  return { replicas, leader, follower, applicant };
}

const votersOf = ({ node }: SimulatedReplica<Register>) =>
  node?.raft
    ?.getConfiguration()
    .configuration()
    .servers.flatMap(({ id, suffrage }) => (suffrage === ServerSuffrage.Voter ? id : []))
    .sort();

describe('an untrusted client on the replica port', () => {
  it('cannot block commands by opening a session for a non-member', async () => {
    const { replicas, leader } = await startCluster();
    const ghost = { kind: 'open', server: 'ghost', session: 'x', replaces: '' } as const;
    const entry = encodeEntry({ ...ghost, machines: [] });
    const opening = replicas.asNonMember((ask) => ask(leader.id, RequestKind.Propose, entry));
    await expect(opening).rejects.toMatchObject({ code: 'ERR_NOT_MEMBER' });
    expect(await replicas.call(leader, (node) => node.apply('', 'one', 10_000))).toBe(1);
  });

  it('cannot append entries that follow an invalid command in a batch', async () => {
    const { replicas, leader } = await startCluster();
    const before = leader.node?.raft?.lastIndex();
    const bad = Uint8Array.of(1);
    const good = encodeEntry({ kind: 'nothing', server: 'x', session: 'x', number: 1 });
    const proposing = replicas.asNonMember((ask) => ask(leader.id, RequestKind.Propose, bad, good));
    expect(await proposing).toMatchObject({ batchIndex: 0 });
    expect(leader.node?.raft?.lastIndex()).toBe(before);
  });

  it('cannot store an oversized session', async () => {
    const { replicas, leader, follower } = await startCluster();
    const session = 'x'.repeat(70_000);
    const entry = encodeEntry({
      kind: 'open',
      server: follower.id,
      session,
      replaces: '',
      machines: [],
    });
    const opening = replicas.asNonMember((ask) => ask(leader.id, RequestKind.Propose, entry));
    await expect(opening).rejects.toMatchObject({ code: 'ERR_COMMAND_TOO_LARGE' });
  });

  it('cannot make the leader decode or echo a request with millions of elements', async () => {
    const { replicas, leader } = await startCluster();
    const propose = (...body: unknown[]) =>
      replicas.asNonMember((ask) => ask(leader.id, RequestKind.Propose, ...body));
    // An entry holding an array of 100,000 empty objects. Larger arrays are encoded the same way.
    const objects = new Uint8Array(100_007).fill(0x80);
    objects.set([0xc1, 1, 0xdd, 0, 0x01, 0x86, 0xa0]);
    await expect(propose(objects)).rejects.toMatchObject({
      code: 'ERR_MALFORMED_COMMAND',
    });
    expect(() => decodeEntry(objects)).toThrow(
      expect.objectContaining({
        cause: expect.objectContaining({
          message: expect.stringMatching(/more than \d+ elements/),
        }),
      }),
    );
    await expect(propose(...Array(60).fill(objects))).rejects.toThrow('before the last command');
  });

  it('cannot remove a running non-voter by impersonating it', async () => {
    const { replicas, leader, applicant } = await startCluster();
    const { id, address } = Object.assign(replicas.add('d', [leader.address]), { isVoter: false });
    replicas.start();
    await replicas.allReady();
    const removing = replicas.asNonMember(async (ask) => {
      const { process } = Object(await ask(id, RequestKind.Hello));
      await ask(leader.id, RequestKind.Admit, applicant(id, address, process));
    });
    await expect(removing).rejects.toMatchObject({ code: 'ERR_ID_IN_USE' });
    expect(leader.replica?.status().members).toHaveLength(4);
  });

  it('cannot remove a crashed voter by requesting admission under its ID', async () => {
    const { replicas, leader, follower, applicant } = await startCluster();
    replicas.crash(follower);
    const request = applicant(follower.id, 'x');
    const removing = replicas.asNonMember((ask) => ask(leader.id, RequestKind.Admit, request));
    await expect(removing).rejects.toMatchObject({ code: 'ERR_EMPTY_VOTER' });
    expect(votersOf(leader)).toEqual(IDS);
  });

  it('cannot block a server from joining by sending an invalid request with its ID', async () => {
    const { replicas, leader, applicant } = await startCluster();
    const request = applicant('d', 'x'.repeat(1000));
    const joining = replicas.asNonMember((ask) => ask(leader.id, RequestKind.Join, request));
    await expect(joining).rejects.toThrow('address');
    replicas.start([replicas.add('d', [replicas.addressOf('a')])]);
    await replicas.allReady();
    expect(votersOf(leader)).toEqual([...IDS, 'd']);
  });

  it('cannot make the leader dial many addresses at once', async () => {
    const { replicas, leader, applicant } = await startCluster();
    const applicants = Array.from({ length: MAX_CONCURRENT_JOINS + 1 }, (_, i) =>
      applicant(`x${i}`, `sim:x${i}`),
    );
    const results = await replicas.asNonMember((ask) =>
      Promise.allSettled(applicants.map((each) => ask(leader.id, RequestKind.Join, each))),
    );
    // Requests arrive in any order, and the applicants never respond.
    const codes = results.map((result) => result.status === 'rejected' && result.reason.code);
    expect(codes.toSorted()).toEqual([
      'ERR_RESOURCE_EXHAUSTED',
      ...Array(MAX_CONCURRENT_JOINS).fill('ERR_SERVER_NOT_READY'),
    ]);
  });
});
