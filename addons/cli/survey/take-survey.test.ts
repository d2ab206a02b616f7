import { expect, it } from 'vitest';
import {
  CONNECTION_REFUSED,
  clusterFixture,
  LAST,
  MEMBERS,
  NOW_MS,
  type StatusOverrides,
  TIMED_OUT,
} from '../../../dev/documentation/status-fixtures.ts';
import { ServerSuffrage } from '../../../index.ts';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import { Routes } from './routes.ts';
import { collectHealthInput, takeSurvey } from './take-survey.ts';

const GO = { kind: 'raft', id: '', term: 4, lastIndex: LAST } as const;
const NONVOTER = { id: 'd', address: 'd:7000', suffrage: ServerSuffrage.Nonvoter };

/** Returns the health that one observer reports for each state of the cluster in turn. */
async function watch(...states: StatusOverrides[]): Promise<string[]> {
  const known = new Routes();
  const reported: string[] = [];
  for (const state of states) {
    const { servers } = clusterFixture(state, [...MEMBERS, NONVOTER]);
    const input = await collectHealthInput(
      {
        known,
        sleep: () => Promise.reject(new Error('not needed')),
        nowMs: () => NOW_MS,
        query: async ({ id, address }) => {
          const response = servers.find((one) => one.address === address)?.response ?? TIMED_OUT;
          return { id, address, response: { ...response }, via: '' };
        },
        healthCheck: () => Promise.reject(new Error('no health check')),
      },
      MEMBERS[0]?.address ?? '',
    );
    reported.push(diagnoseCluster(input).health);
  }
  return reported;
}

const STOPPED = {
  a: CONNECTION_REFUSED,
  b: CONNECTION_REFUSED,
  c: CONNECTION_REFUSED,
  d: CONNECTION_REFUSED,
};

it.each([
  ['every server is stopped', 'DOWN', STOPPED],
  ['two voters are stopped and the third times out', 'DOWN', { ...STOPPED, c: TIMED_OUT }],
  ['two voters time out', 'UNKNOWN', { ...STOPPED, b: TIMED_OUT, c: TIMED_OUT }],
  ['two voters speak only Raft', 'UNKNOWN', { ...STOPPED, b: GO, c: GO }],
])('remembers the voters, so that when %s it reports %s', async (_, health, state) => {
  expect((await watch({}, state, state)).slice(1)).toEqual([health, health]);
});

it.each([
  [[], ['a']],
  [['d'], []],
])(
  'tests no link from a non-voter that has missed a move (unfound: %j)',
  async (unfound, links) => {
    const { servers } = clusterFixture({ a: { unfound } }, [...MEMBERS, NONVOTER]);
    const tested = new Map<string, readonly string[]>();
    await collectHealthInput(
      {
        known: new Routes(),
        sleep: () => Promise.reject(new Error('not needed')),
        nowMs: () => NOW_MS,
        query: async ({ id, address }) => {
          const response = servers.find((one) => one.address === address)?.response ?? TIMED_OUT;
          return { id, address, response: { ...response }, via: '' };
        },
        async healthCheck(from, ids) {
          tested.set(from.id, ids);
          throw new Error('no health check');
        },
      },
      MEMBERS[0]?.address ?? '',
    );
    expect(tested.get('d')).toEqual(links);
  },
);

it('does not report an outage of a cluster that it has never seen', async () => {
  expect(await watch(STOPPED, STOPPED)).toEqual(['UNKNOWN', 'UNKNOWN']);
});

it("does not reach a clone's original through a non-voter that the clone has not found", async () => {
  const cloned = MEMBERS.map((member) => ({ ...member, address: `${member.id}.clone:7400` }));
  const clone = clusterFixture({ all: { unfound: ['d'] } }, [...cloned, NONVOTER]).servers;
  const original = clusterFixture({ all: { term: 9 } }, [...MEMBERS, NONVOTER]).servers;
  const { servers } = await takeSurvey(
    {
      known: new Routes(),
      sleep: () => Promise.reject(new Error('not needed')),
      nowMs: () => NOW_MS,
      query: async ({ id, address }) => {
        const found = [...original, ...clone].find((one) => one.address === address);
        return { id, address, response: found?.response ?? TIMED_OUT, via: '' };
      },
      healthCheck: () => Promise.reject(new Error('no health check')),
    },
    'b.clone:7400',
  );
  expect(servers.map(({ address }) => address).sort()).toEqual(cloned.map((one) => one.address));
});

it.each([
  ['stores nothing', LAST - 2, Number.POSITIVE_INFINITY, 'AT RISK', 3000],
  ['has a slow disk', LAST - 2, 2000, 'HEALTHY', 2000],
  ['is idle', LAST, Number.POSITIVE_INFINITY, 'HEALTHY', 0],
])('watches a Go follower of a Go leader that %s', async (_, from, storesAtMs, health, tookMs) => {
  const stateAt = (lastIndex: number) =>
    clusterFixture({ all: { isReplica: false }, a: GO, c: { ...GO, lastIndex } }, MEMBERS, {
      b: { isCommitting: true },
    });
  let nowMs = 0;
  const input = await collectHealthInput(
    {
      known: new Routes(),
      nowMs: () => NOW_MS,
      sleep: async (delayMs) => {
        nowMs += delayMs;
      },
      query: async ({ id, address }) => {
        const { servers } = stateAt(nowMs < storesAtMs ? from : from + 1);
        const response = servers.find((one) => one.address === address)?.response ?? TIMED_OUT;
        return { id, address, response: { ...response }, via: '' };
      },
      healthCheck: async ({ id }) => stateAt(from).healthChecks.get(id) ?? expect.unreachable(),
    },
    MEMBERS[1]?.address ?? '',
  );
  expect([diagnoseCluster(input).health, nowMs]).toEqual([health, tookMs]);
});
