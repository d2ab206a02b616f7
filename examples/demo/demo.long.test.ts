import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, expect, it, vi } from 'vitest';
import { killChildren, runProgram, startProgram } from '../../dev/processes/cluster/program.ts';

const DEMO = 'dist/examples/kv/demo.js';
const temporary = mkdtempSync(join(tmpdir(), 'quorate-'));
vi.stubEnv('TMPDIR', temporary);
const leftoverData = () => readdirSync(temporary).filter((name) => name.startsWith('quorate-demo'));

afterEach(killChildren);
afterAll(() => rmSync(temporary, { recursive: true }));

it('runs until Ctrl-C with --stay, while a second demo picks other ports', async () => {
  const staying = startProgram(DEMO, ['--stay']);
  await staying.waitForOutput('Ctrl-C stops them');
  const [, url = ''] = /curl (\S+\/status)/.exec(staying.output) ?? [];
  const second = await runProgram(DEMO);
  expect(second.out).toMatch(/^PASS: .*\n\n\$ npx --no-install quorate status .*\nHEALTHY /m);
  expect(second.out).toMatch(/npm run demo -- --stay\n$/);
  expect(second.out).not.toMatch(/^.{81}/m);
  expect(second.code).toBe(0);
  expect((await fetch(url)).status).toBe(200);
  expect(leftoverData()).toHaveLength(1);
  staying.signal('SIGINT');
  expect(await staying.exited).toBe(0);
  await expect(fetch(url)).rejects.toThrow();
  expect(leftoverData()).toEqual([]);
});

it('prints no result and deletes its data when the demo is interrupted', async () => {
  const demo = startProgram(DEMO, []);
  await demo.waitForOutput('Writing');
  demo.signal('SIGINT');
  const code = await demo.exited;
  expect(demo.output).not.toMatch(/PASS|FAIL/);
  expect(code).toBe(130);
  expect(leftoverData()).toEqual([]);
});

it("prints the demo's usage for an unknown argument", async () => {
  const { code, err } = await runProgram(DEMO, ['--dance']);
  expect(err).toMatch(/^usage: npm run demo /);
  expect(code).toBe(2);
});
