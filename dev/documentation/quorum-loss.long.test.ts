import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterEach, expect, it } from 'vitest';
import { requestHTTP, startService, urlOf } from '../processes/cluster/http-service.ts';
import { killChildren } from '../processes/cluster/program.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { documentedProgram, onFreePorts, readCodeBlocks } from './page-service.ts';

const QUORATE = 'dist/bundle/addons/cli/main.js';
const PROMPT = 'type their IDs';

afterEach(killChildren);

/** Runs a shell command in a pseudo-terminal, using `script`, and answers its prompt. */
async function runInTerminal(command: string, answer: string): Promise<string> {
  const child = spawn('script', ['-qec', `stty cols 200 rows 50; ${command}`, '/dev/null']);
  let shown = '';
  child.stdout.on('data', (text) => {
    const wasAsked = shown.includes(PROMPT);
    shown += text;
    if (!wasAsked && shown.includes(PROMPT)) child.stdin.write(`${answer}\r`);
  });
  const [code] = await once(child, 'close');
  expect(code, shown).toBe(0);
  return stripVTControlCharacters(shown).replaceAll('\r', '');
}

const DISASTER_RECOVERY = 'docs/replicas/disaster-recovery.md';
const withoutNumbers = (text: string): string => text.replaceAll(/\d+/g, '0').trim();

it(`recovers replicas after losing two of three disks by following ${DISASTER_RECOVERY}`, async () => {
  const command =
    readCodeBlocks(DISASTER_RECOVERY, 'sh').find((text) => text.includes('quorate recover')) ?? '';
  const printed =
    readCodeBlocks(DISASTER_RECOVERY, 'text').find((text) => text.includes('last entry')) ??
    'nothing';
  const [program = ''] = readCodeBlocks('docs/replicas/quickstart.md', 'js');
  await using service = await startService(documentedProgram(program, onFreePorts));
  const data = join(service.directory, 'data');
  const put = { method: 'PUT', body: '"kept"' };
  await requestHTTP(service, 'a', '/one', put);
  await Promise.all(service.running().map((name) => service.stop(name)));
  for (const name of ['b', 'c']) await rm(join(data, name), { recursive: true });
  await service.start('b');
  // An empty body is rejected at once, whereas a valid request would wait for a leader.
  await waitFor('b to run', () => fetch(urlOf(service, 'b'), { method: 'PUT', body: '' }));
  const here = command
    .trim()
    .replace('npx --no-install quorate', `node ${QUORATE}`)
    .replace('./data', data);
  const shown = withoutNumbers(await runInTerminal(here, 'c'));
  // The prompt and the input are redrawn several times.
  for (const line of withoutNumbers(printed).split('\n')) {
    expect(shown).toContain(line.replace(/: c$/, ''));
  }
  await service.start('a');
  await requestHTTP(service, 'a', '/two', put);
  await service.start('c');
  for (const name of service.running())
    expect(await requestHTTP(service, name, '/one')).toContain('kept');
});
