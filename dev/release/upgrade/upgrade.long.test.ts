import { execFileSync } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../fixtures/real-world.ts';
import { fileMiB, KEPT, openBloated } from '../../fixtures/store/bloated-lmdb.ts';
import { killChildren } from '../../processes/cluster/program.ts';
import { ROOT } from '../../root.ts';
import { lastReleaseTag, RELEASES, UNTAGGED_RELEASE } from '../history.ts';
import { buildRelease } from './build-release.ts';
import { type Build, type State, UpgradeCluster } from './upgrade-cluster.ts';

const directory = await temporaryDirectory(afterAll);
const tag = lastReleaseTag();
const current: Build = { name: 'the current build', root: ROOT };
const commit = tag ?? UNTAGGED_RELEASE;
const released: Build = { name: commit, root: join(directory, commit) };

/**
 * Each step names the member to restart, its new build, and whether it must install a snapshot. In
 * each direction, the first member catches up from the other build's snapshot, the second from the
 * log.
 */
const STEPS = [
  ['a', current, true],
  ['b', current, false],
  ['c', current, true],
  ['c', released, true],
  ['b', released, false],
  ['a', released, true],
] as const;

beforeAll(async () => {
  if (tag !== null) return;
  // Each version has fixtures, so a second one after 3.1.0 means that this clone lacks a tag.
  const untagged = /^([1-3]\.0|3\.1)\.0/;
  const versions = (await readdir(join(ROOT, RELEASES))).filter((one) => !untagged.test(one));
  expect(versions, 'the last release has no tag: fetch the full history and tags').toHaveLength(1);
});

const isJob = (line: string): boolean => line.startsWith('job ');

/** Rolls forward and back, and checks every member after each step. */
async function rollAll(cluster: UpgradeCluster, check: (state: State) => void): Promise<void> {
  await cluster.startAll(released);
  for (const [id, build, needsSnapshot] of STEPS) {
    await cluster.roll(id, build, needsSnapshot);
    const states = await cluster.states();
    const longest = states
      .map(({ lines }) => lines)
      .reduce((a, b) => (a.length > b.length ? a : b));
    for (const state of states) {
      expect(state.lines).toEqual(longest.slice(0, state.lines.length));
      check(state);
    }
  }
  cluster.stopWriting();
  const lost = (lines: readonly string[]) => cluster.acknowledged.filter((a) => !lines.includes(a));
  const finalStates = async () =>
    (await cluster.states()).map(({ lines, ...maps }) => ({
      ...maps,
      lines: lines.filter((line) => !isJob(line)),
    }));
  const expectConverged = async () => {
    const states = await finalStates();
    for (const state of states) expect(state).toEqual(states[0]);
    for (const { lines, memory, disk } of states) {
      expect(lost(lines)).toEqual([]);
      expect(lines.filter((line, at) => lines.indexOf(line) !== at)).toEqual([]);
      for (const map of [memory, disk]) if (map) expect(lost(map.map((e) => e.key))).toEqual([]);
    }
  };
  await vi.waitFor(expectConverged, { timeout: GENEROUS_MS });
  console.log(`${cluster.acknowledged.length} writes were acknowledged`);
}

describe(`rolling upgrade from ${commit} and rollback, under load`, () => {
  const data = join(released.root, 'data');
  beforeAll(() => buildRelease(released.name, released.root));
  afterAll(() => killChildren());

  it('lets the release read and write an LMDB file that has shrunk', async () => {
    const path = join(directory, 'shrunk');
    await (await openBloated(path, 65)).close();
    await (await newLMDBStore(path)).close();
    expect(await fileMiB(path)).toBe(0);
    const script = `
      import { newLMDBStore } from 'quorate/store/lmdb';
      await using store = await newLMDBStore(process.argv[1]);
      const logs = store.getLogRange(store.firstIndex(), store.lastIndex(), 2 ** 30);
      await store.storeLogs(logs.map((log) => ({ ...log, index: log.index + logs.length })));
      const key = Buffer.from('CurrentTerm');
      await store.setUint64(key, store.getUint64(key) + 1);`;
    execFileSync(process.execPath, ['--input-type=module', '-e', script, path], {
      cwd: released.root,
    });
    await using store = await newLMDBStore(path);
    expect(store.getUint64(KEPT.key)).toBe(KEPT.value + 1);
    for (const { index, data } of KEPT.logs)
      expect(Uint8Array.from(store.getLog(index + KEPT.logs.length).data ?? [])).toEqual(data);
  });

  // These run concurrently, because they are mostly idle.
  it.concurrent('applies every acknowledged write exactly once on three Raft nodes', async () => {
    const kinds = { a: 'wal', b: 'lmdb', c: 'wal' } as const;
    await rollAll(new UpgradeCluster(join(data, 'plain'), kinds), () => {});
  });

  it.concurrent('applies every acknowledged write exactly once on three LMDB nodes', async () => {
    const kinds = { a: 'lmdb', b: 'lmdb', c: 'lmdb' } as const;
    await rollAll(new UpgradeCluster(join(data, 'lmdb'), kinds), () => {});
  });

  it.concurrent('applies writes exactly once on three replicas while an old diskless worker keeps its lock', async () => {
    // The lock holder's writes carry its fencing token, and every step waits for one of them.
    const kinds = { a: 'replica', b: 'replica', c: 'replica', holder: 'holder' } as const;
    let tokens: number[] = [];
    await rollAll(new UpgradeCluster(join(data, 'replicas'), kinds), ({ lines, isFree }) => {
      expect(isFree).toBe(false);
      expect(lines.filter((line) => line === 'once')).toHaveLength(1);
      tokens = lines.filter(isJob).map((line) => Number(line.split(' ')[1]));
      expect(tokens, 'fencing tokens never decrease').toEqual(tokens.toSorted((a, b) => a - b));
    });
    expect(new Set(tokens).size, 'the job moved between replicas').toBeGreaterThan(2);
  });
});
