import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { printedLines, requestHTTP, startService } from '../processes/cluster/http-service.ts';
import type { ProcessCluster } from '../processes/cluster/process-cluster.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { parseCurl } from './curl.ts';
import { documentedProgram, onFreePorts, readCodeBlocks } from './page-service.ts';

const NAMES = ['a', 'b', 'c'];
const WRITERS = 12;
const KILLS = 3;

/** Stops `a` like Ctrl-C, and the others like a process manager. */
const stopAll = (service: ProcessCluster) =>
  Promise.all(NAMES.map((name) => service.stop(name, name === 'a' ? 'SIGINT' : 'SIGTERM')));

/** Replays the `curl` lines in a console block and checks the documented responses. */
async function replayConsole(service: ProcessCluster, console: string): Promise<void> {
  const lines = [...console.matchAll(/^\$ (curl .*)\n(.*)$/gm)];
  expect(lines).not.toEqual([]);
  for (const [, line = '', shown] of lines) {
    const { method, url, body } = parseCurl(line);
    const { port, pathname } = new URL(url);
    const name = NAMES[Number(port) - 8001] ?? '';
    expect((await requestHTTP(service, name, pathname, { method, body })).trimEnd(), line).toBe(
      shown,
    );
  }
}

describe('docs/replicas/quickstart.md', () => {
  const [program = ''] = readCodeBlocks('docs/replicas/quickstart.md', 'js');

  it('does not start over on a wrong path', async () => {
    await using service = await startService(documentedProgram(program, onFreePorts));
    const increment = (name: string) => requestHTTP(service, name, '/visits', { method: 'POST' });
    expect((await Promise.all(NAMES.map(increment))).sort()).toEqual(['1\n', '2\n', '3\n']);
    expect(await stopAll(service)).toEqual([0, 0, 0]);

    // The replicas find no data, as if they had been started from another directory.
    const [data, original] = [join(service.directory, 'data'), join(service.directory, 'original')];
    await rename(data, original);
    for (const name of NAMES) await service.start(name);
    for (const name of NAMES) await service.peer(name).waitForOutput('found no cluster');
    expect(service.peer('c').log).toContain(`quorate init ${service.node('a').address}`);
    expect(await stopAll(service)).toEqual([0, 0, 0]);

    await rename(data, `${data}-wrong`);
    await rename(original, data);
    for (const name of NAMES) await service.start(name);
    expect(await increment('a')).toBe('4\n');
  });

  it('keeps serving writes while each process is killed in turn', async () => {
    await using service = await startService(documentedProgram(program, onFreePorts));
    const write = (name: string, path: string, value: number) =>
      requestHTTP(service, name, path, { method: 'PUT', body: String(value) });
    // Bootstrap needs all three replicas, so wait for a write before killing any.
    await write('a', '/first', 1);
    for (let kill = 0; kill < KILLS; kill += 1) {
      const victim = NAMES[kill] ?? '';
      const others = NAMES.filter((name) => name !== victim);
      const writing = Array.from({ length: WRITERS }, async (_, writer) => {
        for (let i = 1; i <= 10; i += 1)
          await write(others[writer % 2] ?? '', `/${kill}/${writer}`, i);
      });
      await service.stop(victim);
      await Promise.all(writing);
      await service.start(victim);
      for (let writer = 0; writer < WRITERS; writer += 1) {
        expect(await requestHTTP(service, victim, `/${kill}/${writer}`)).toBe('10\n');
      }
    }
    expect(await stopAll(service)).toEqual([0, 0, 0]);
  });

  it('matches the actual output before and after a process is killed', async () => {
    const atNight = (text: string) =>
      text.replace('new Date()', "new Date('2026-12-17T03:05:00Z')").replace('60_000)', '100)');
    expect(atNight(program)).toMatch(/T03:05:00Z[\s\S]*, 100\);/);
    await using service = await startService(documentedProgram(atNight(program), onFreePorts));
    const [, before = '', after = ''] = readCodeBlocks('docs/replicas/quickstart.md', 'console');
    await replayConsole(service, before);
    await waitFor('the report', async () => printedLines(service).length > 0);
    await service.stop('a');
    await replayConsole(service, after);
    await service.start('a');
    expect(await requestHTTP(service, 'a', '/limit')).toBe('11\n');
    expect(await stopAll(service)).toEqual([0, 0, 0]);
    expect(printedLines(service)).toEqual([expect.stringMatching(/^\d settings$/)]);
  });
});
