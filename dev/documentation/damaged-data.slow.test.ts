import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../internal/random.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { PeerProcess, peerCommand } from '../processes/cluster/peer-process.ts';
import { buildFirst, killChildren } from '../processes/cluster/program.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { flipBit, recordsOf, runVerify } from '../processes/faults/damage.ts';
import { consoleLines, elsewhere, Terminals } from './terminals.ts';

const LOOK = 'sh$ npx --no-install quorate verify ';
let directory = '';

beforeAll(buildFirst);

beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});

afterEach(async () => {
  await killChildren();
});

/** Turns a bit of an entry of a node, and sees that the node stops when it reads that entry. */
async function damage(data: string, start: string): Promise<void> {
  const entry = (await recordsOf(data)).find(({ name }) => name === 'log 3');
  if (entry === undefined) throw new Error('the page speaks of log 3, which is not there');
  await flipBit(entry, seededRandom(1));
  const [, args = ''] = /^n3\$ node \S+ (.*)$/.exec(start) ?? [];
  const peer = new PeerProcess([...peerCommand('ts'), ...args.split(' ')]);
  await peer.ready();
  await waitFor('n3 to stop', async () => (await peer.ask('state')).state === 'Shutdown');
  expect(peer.log).toContain('log 3 is damaged on disk');
  await peer.kill();
}

/** Waits until n3 has applied a value of `key`. */
async function hasOnN3(terminals: Terminals, key: string): Promise<void> {
  const get = () => terminals.type(`n3> {"op":"get","key":"${key}","mode":"stale"}`);
  await waitFor(`n3 to have ${key}`, async () => (await get())?.value !== null);
}

describe('docs/damaged-data.md', () => {
  it('replaces a node by its own commands', async () => {
    const page = await readFile(new URL('../../docs/damaged-data.md', import.meta.url), 'utf8');
    const lines = await elsewhere(consoleLines(page), directory);
    const data = path.join(directory, 'n3');
    const terminals = new Terminals();
    const values: unknown[] = [];
    for (const line of lines) {
      if (line.startsWith(LOOK)) {
        await hasOnN3(terminals, 'greeting');
        // Damage to the last write would look like a write that a crash has interrupted.
        await terminals.type('n1> {"op":"apply","cmd":{"op":"set","key":"later","value":"1"}}');
        await hasOnN3(terminals, 'later');
        await terminals.type('n3> {"op":"shutdown"}');
        await damage(data, lines.find((start) => start.startsWith('n3$')) ?? '');
        const { code, out } = await runVerify(line.slice(LOOK.length));
        expect(code).toBe(1);
        expect(out).toMatch(/^bad: .*index 3: log 3 is damaged on disk/m);
        expect(out).toMatch(/^do: .*quorate reset.*addVoter/m);
      } else if (line.includes('"op":"get"')) {
        const look = async () => (await terminals.type(line))?.value ?? undefined;
        values.push(await waitFor('the leader to have sent everything', look));
      } else await terminals.type(line);
    }
    expect(values).toEqual(['before the damage']);
    await terminals.type('n3> {"op":"shutdown"}');
    expect(await runVerify(data)).toMatchObject({ code: 0 });
    expect(await readdir(path.join(data, 'aside'))).toHaveLength(1);
  });
});
