import { transformSync } from 'esbuild';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type Raft, recoverCluster } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { hasVote } from '../../raft/configuration.ts';
import { hasCause } from '../../raft/errors.ts';
import { KEY_CURRENT_TERM } from '../../raft/ports/stable.ts';
import { voters } from '../fixtures/core.ts';
import { logOf, TestCluster, type TestNode } from '../fixtures/runtime.ts';
import { readText } from '../lint/source-tree.ts';

/** Each page's recipe, and the code that runs it with the variables `raft`, `id` and `address`. */
const RECIPES: [page: string, recipe: RegExp, wrap: (code: string) => string][] = [
  [
    'README.md',
    /(?<=await leaderChanges\.receive\(\);\n).*?\n\n/s,
    (code) => `const a = { raft }, b = { id, address }, c = b; ${code}`,
  ],
  [
    'docs/migration/porting-from-go.md',
    /(?<=^### Joining a cluster\n[^#]*?```ts\n).*?(?=^const )/ms,
    (code) => `${code}; await handleJoin(raft, id, address);`,
  ],
  ['examples/reference/members.md', /(^await raft\.add\w+\('b'.*\n)+/m, (code) => code],
];

/** Stores what a migration from Go leaves: a snapshot, and no cluster ID. */
async function importData({ store, snaps, transport }: TestNode): Promise<void> {
  await store.setUint64(KEY_CURRENT_TERM, 2);
  const sink = await snaps.create(1, 100, 2, voters('a', 'b', 'c'), 1, transport);
  await sink.write(utf8('[]'));
  await sink.close();
}

/** Recovers a alone. Server b is stopped, and is empty unless it has `oldEntries`. */
async function recoverAlone(oldEntries: number) {
  const nodes = new TestCluster();
  onTestFinished(() => nodes.close());
  const [a, b] = [nodes.add(), nodes.add()];
  await importData(a);
  if (oldEntries > 0) {
    await importData(b);
    await b.store.storeLogs(Array.from({ length: oldEntries }, (_, i) => logOf(101 + i, 2)));
  }
  await recoverCluster(a.config, a.fsm, a.store, a.store, a.snaps, a.transport, voters('a'));
  await a.start();
  await nodes.leader([a]);
  for (const text of ['1', '2', '3']) await nodes.time.result(a.raft.apply(utf8(text)));
  return { nodes, time: nodes.time, a, b };
}

/** Returns a function that runs a printed recipe, and resolves with its error or null. */
function compile(page: string, recipe: RegExp, wrap: (code: string) => string) {
  const [printed = ''] = recipe.exec(readText(page)) ?? [];
  const { code } = transformSync(wrap(printed), { loader: 'ts' });
  const run = new Function('raft', 'id', 'address', `return (async () => { ${code} })()`);
  return (raft: Raft, id: string, address: string): Promise<unknown> =>
    run(raft, id, address).then(
      () => null,
      (error: unknown) => error,
    );
}

describe.each(RECIPES)('the join recipe in %s', (page, recipe, wrap) => {
  const join = compile(page, recipe, wrap);

  describe.each(['starts 200 ms late', 'has its address corrected'])(
    'if the server %s',
    (mishap) => {
      async function joinAfterMishap(oldEntries: number) {
        const { nodes, time, a, b } = await recoverAlone(oldEntries);
        const isLate = mishap.endsWith('late');
        const first = join(a.raft, b.id, isLate ? b.address : 'wrong:1');
        if (isLate) await time.pass(200);
        else expect(await time.result(first)).not.toBeNull();
        await b.start();
        nodes.connect();
        const error = await time.result(isLate ? first : join(a.raft, b.id, b.address));
        return { time, a, error, members: a.raft.getConfiguration().configuration() };
      }

      it('adds an empty server as a voter', async () => {
        const { error, members } = await joinAfterMishap(0);
        expect([error, hasVote(members, 'b')]).toEqual([null, true]);
      });

      it.each([2, 30])('refuses an old member with %i entries of its own', async (oldEntries) => {
        const { time, a, error, members } = await joinAfterMishap(oldEntries);
        expect(hasCause(error, ['ERR_SERVER_NOT_READY'])).toBe(true);
        expect(members.servers.map(({ id }) => id)).toEqual(['a']);
        await time.result(a.raft.apply(utf8('4')));
        expect(a.applied).toEqual(['1', '2', '3', '4']);
      });
    },
  );
});

it.each([
  [0, true],
  [2, false],
])('checks a corrected address in the quick reply: %i old entries', async (oldEntries, isAdded) => {
  const join = compile(
    'docs/migration/porting-from-go.md',
    /^async function handleQuickJoin.*?^}/ms,
    (code) => `const console = { error() {} }; ${code}; await handleQuickJoin(raft, id, address);`,
  );
  const { nodes, time, a, b } = await recoverAlone(oldEntries);
  expect(await time.result(join(a.raft, b.id, 'wrong:1'))).toBeNull();
  await time.pass(1000); // The promotion at the wrong address fails.
  await b.start();
  nodes.connect();
  expect((await time.result(join(a.raft, b.id, b.address))) === null).toBe(isAdded);
  expect(hasVote(a.raft.getConfiguration().configuration(), b.id)).toBe(isAdded);
});
