import { expect, it } from 'vitest';
import { Player } from './player.ts';

const LOG = new File(['2026-01-02T03:04:05.678Z [INFO]  raft: election won: term=2'], 'a.log');
const unreadable = Object.assign(new File([], 'folder'), {
  text: () => Promise.reject(new Error('not found')),
});

it.each([
  [new File(['hello'], 'notes.txt'), 'No trace or log lines found in notes.txt.'],
  [unreadable, 'Cannot read folder.'],
])('keeps playing the open replay after a bad file (%#)', async (file, problem) => {
  const player = new Player();
  await player.openFiles([LOG]);
  const { trace } = player;
  player.isPlaying = true;
  await player.openFiles([file]);
  expect(trace).not.toBeNull();
  expect(player.trace).toBe(trace);
  expect(player).toMatchObject({ problem, isPlaying: true });
  await player.openFiles([LOG]);
  expect(player.problem).toBe('');
});
