import { spawn } from 'node:child_process';
import { join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../dev/fixtures/real-world.ts';

/** Runs `npm run play`, and returns the port that it prints. */
async function play(): Promise<string> {
  const page = join(await temporaryDirectory(onTestFinished), 'playground.html');
  const child = spawn(process.execPath, ['dev/scripts/play.mjs', '--to', page], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill());
  for await (const line of createInterface(child.stdout)) {
    const port = /^open http:\/\/localhost:(\d+)$/.exec(line)?.[1];
    if (port !== undefined) return port;
  }
  throw new Error('the playground exited without printing its address');
}

it('serves a second playground on another port', async () => {
  const first = await play();
  const second = await play();
  expect(second).not.toBe(first);
  const response = await fetch(`http://127.0.0.1:${second}`);
  expect(await response.text()).toMatch(/<title>.*playground/i);
});
