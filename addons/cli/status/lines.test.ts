import { expect, it } from 'vitest';
import {
  CONNECTION_REFUSED,
  clusterFixture,
  DAY_MS,
  LAST,
  LEADERLESS,
  MEMBERS,
  NO_DATA,
  NOW_MS,
  type StatusOverrides,
  withFollowers,
} from '../../../dev/documentation/status-fixtures.ts';
import { renderTerminalSVG, withEscapes } from '../../../dev/documentation/terminal-svg.ts';
import { diagnoseCluster } from '../../admin/diagnosis/diagnose.ts';
import type { DiagnosisInput, StatusResponse } from '../../admin/diagnosis/status-responses.ts';
import { formatJSON } from '../terminal/format.ts';
import { statusLines } from './lines.ts';

const IMAGE_SCENARIOS: StatusOverrides[] = [
  {},
  {
    a: withFollowers({
      matchIndex: LAST - 1673,
      sinceLastContactMs: 840_000,
      failure: { code: 'ERR_STORE_FULL', summary: '', detail: '', entry: '' },
    }),
    b: { applyMs: 300, fsmIndex: LAST - 496, certificateExpiryMs: NOW_MS + 6 * DAY_MS },
    c: CONNECTION_REFUSED,
  },
  {
    a: LEADERLESS,
    b: { ...NO_DATA, isReplica: false, diskFreeBytes: 44e9 },
    c: CONNECTION_REFUSED,
  },
];

/** Renames the fixture's servers a, b and c to node1, node2 and node3. */
function withDemoNames({ healthChecks, ...rest }: DiagnosisInput): DiagnosisInput {
  const json = JSON.stringify({ ...rest, healthChecks: [...healthChecks] });
  const renamed = JSON.parse(
    json.replaceAll(/"([abc])"/g, (_, id) => `"node${'abc'.indexOf(id) + 1}"`),
  );
  return { ...renamed, healthChecks: new Map(renamed.healthChecks) };
}

// Regenerate with `npx vitest run addons/cli/status/lines.test.ts -u`.
it('matches the status image in the docs', async () => {
  const all = { isReplica: false };
  const lines = IMAGE_SCENARIOS.flatMap((changes) => [
    '',
    '$ npx --no-install quorate status 10.0.0.1:7400',
    ...statusLines(
      diagnoseCluster(withDemoNames(clusterFixture({ ...changes, all }))),
      withEscapes,
    ),
  ]);
  const image = renderTerminalSVG(lines.slice(1));
  await expect(image).toMatchFileSnapshot('../../../docs/images/status.svg');
});

it.each([
  ['cfg-', '.cfg.default.svc.cluster.local:7400'],
  ['settings-service-production-eu-central-', '.example.com:7400'],
])('fits 80 columns and still shows IDs like %s and their addresses in full', (prefix, domain) => {
  const members = MEMBERS.map((one) => ({
    ...one,
    id: one.id === 'a' ? 'a' : prefix + one.id,
    address: prefix + one.id + domain,
  }));
  for (const changes of [
    {},
    { all: LEADERLESS },
    { all: { certificateExpiryMs: NOW_MS + DAY_MS } },
  ]) {
    const lines = statusLines(diagnoseCluster(clusterFixture(changes, members)), (_, text) => text);
    expect(lines.filter((line) => line.length > 80)).toEqual([]);
    const text = lines.join(' ').replaceAll(/ +/g, ' ');
    for (const { id, address } of members) expect(text).toContain(`${id} at ${address}`);
    expect(lines.filter((line) => /^\S+-[bc] +(follower|WAITING)/.test(line))).toHaveLength(2);
  }
});

it.each([
  ['no server knows the commit index', ['b', 'c']],
  ['only c does', ['b']],
  ['only b does', ['c']],
])('never shows all for a replaying server under a Go leader, if %s', (_, ids) => {
  const go: StatusResponse = { kind: 'raft', id: '', term: 4, lastIndex: LAST };
  const started = Object.fromEntries(ids.map((id) => [id, { commitIndex: 7, fsmIndex: 7 }]));
  const diagnosis = diagnoseCluster(clusterFixture({ a: go, ...started }));
  const text = statusLines(diagnosis, (_, part) => part).join('\n');
  for (const id of ids) expect(text).toMatch(new RegExp(`^${id} .* (7|-18,197) `, 'm'));
  expect(text).not.toContain('entry 0');
});

it('strips control characters sent by a server', () => {
  const evil = 'x\u001B[2J\u009B\u202E\r';
  const members = MEMBERS.map((one) =>
    one.id === 'c' ? { ...one, id: evil, address: evil } : one,
  );
  const changes: StatusOverrides = {
    all: { clusterName: evil },
    [evil]: { kind: 'unreachable', error: evil, isPortClosed: true },
  };
  const diagnosis = diagnoseCluster(clusterFixture(changes, members));
  const text = statusLines(diagnosis, (_, content) => content).join('') + formatJSON(diagnosis);
  expect(text).toContain('x[2J is down');
  expect(text).not.toMatch(/[\p{Cc}\p{Cf}]/u);
});
