// Someone who ports a Go service never has to read about replicas, and advice sends each kind of
// server to its own pages.
import { expect, it } from 'vitest';
import { diagnoseCluster } from '../../addons/admin/diagnosis/diagnose.ts';
import { failureFinding } from '../../addons/admin/diagnosis/failure-finding.ts';
import { remedyAdvice } from '../../addons/admin/stored/findings.ts';
import { allPaths, readText } from '../lint/source-tree.ts';
import {
  CONNECTION_REFUSED,
  clusterFixture,
  LEADERLESS,
  NO_DATA,
  TIMED_OUT,
} from './status-fixtures.ts';

const REPLICA_TERM = /replicas?\b|diskless|durableMap|replicatedMap/i;
/** The StatefulSet's field of the same name. */
const KUBERNETES_TERM = /`replicas`|-replicas /g;

/** The pages where either reader may arrive, and how many of their lines may point the way. */
const SIGNPOSTS = {
  'SECURITY.md': 1,
  'docs/operations/disaster-recovery.md': 1,
  'docs/operations/troubleshooting.md': 1,
  'docs/reference/errors.md': 1,
  'docs/reference/versioning.md': 3,
};

it('mentions replicas outside docs/replicas only in the index and a few signposts', () => {
  const pages = allPaths().filter((path) =>
    /^(SECURITY|docs\/(?!README|replicas\/|maintainers\/|api).*)\.md$/.test(path),
  );
  expect(pages).toContain('docs/migration/porting-from-go.md');
  const counts = pages.flatMap((page) => {
    const lines = readText(page).replace(KUBERNETES_TERM, '').split('\n');
    const { length } = lines.filter((line) => REPLICA_TERM.test(line));
    return length === 0 ? [] : [[page, length]];
  });
  expect(Object.fromEntries(counts)).toEqual(SIGNPOSTS);
});

it.each([
  { isReplica: false, folder: 'docs/operations/' },
  { isReplica: true, folder: 'docs/replicas/' },
])('sends recoveries to $folder if isReplica is $isReplica', ({ isReplica, folder }) => {
  const empty = { ...NO_DATA, isReplica };
  const diagnoses = [
    { a: LEADERLESS, b: CONNECTION_REFUSED, c: CONNECTION_REFUSED },
    { a: LEADERLESS, b: TIMED_OUT, c: TIMED_OUT },
    { a: empty, b: empty, c: empty },
    { c: empty },
    { c: { clusterID: 'another' } },
  ].map((servers) => diagnoseCluster(clusterFixture({ ...servers, all: { isReplica } })).findings);
  const procedure =
    /docs\/\w+\/(?=[\w-]+\.md#(reset-|recovering-|a-disk-is-lost|all-data|cluster-id-mis))/g;
  for (const advice of [...diagnoses, remedyAdvice('replace-node', isReplica)]) {
    const text = JSON.stringify(advice);
    expect(new Set(text.match(procedure)), text).toEqual(new Set([folder]));
  }
});

it.each(['docs/reference/errors.md', 'docs/replicas/errors.md'])(
  'tells the operator to look up the codes of %s on that page',
  (page) => {
    const section = /^## A \w+ stops or does not start$.*?(?=^## |$(?!\n))/ms.exec(readText(page));
    const codes = section?.[0].match(/(?<=^\| `)ERR_\w+/gm) ?? [];
    const cited = codes.flatMap((code) => {
      const failure = { code, summary: '', detail: '', entry: '' };
      const finding = failureFinding({ id: 'a', directory: 'DIR', failure, when: 'now' });
      return JSON.stringify(finding).match(/docs\/\w+\/errors\.md/) ?? [];
    });
    expect(new Set(cited)).toEqual(new Set([page]));
  },
);
