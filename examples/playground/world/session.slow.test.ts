import { expect, it } from 'vitest';
import type { Action, Step } from './action.ts';
import { type Frame, leaderOf, partitionsOf } from './frame.ts';
import { formatLink, parseLink } from './link.ts';
import { Session } from './session.ts';

const SETTLED_MS = 900;

async function settled(): Promise<{ session: Session; leader: string }> {
  const session = new Session({ seed: 1, steps: [] });
  await session.seek(SETTLED_MS);
  return { session, leader: leaderOf(session.frame)?.id ?? '' };
}

function events({ run }: Session): string[] {
  return run.recording.events.map(({ atMs, text, why }) => `${atMs} ${text} ${why}`);
}

function rolesIn(frame: Frame): string {
  return frame.servers.map(({ id, role, term }) => `${id} ${role} ${term}`).join(', ');
}

it('elects a new leader in the majority partition when the leader is isolated', async () => {
  const { session, leader } = await settled();
  await session.act({ do: 'part', servers: [leader] });
  const [most, least] = partitionsOf(session.frame);
  expect(most).toMatchObject({ votes: 4, needed: 3, isMajority: true });
  expect(least).toMatchObject({ votes: 1, needed: 3, isMajority: false });
  await session.seek(SETTLED_MS + 700);
  expect(leaderOf(session.frame)?.id).not.toBe(leader);
  expect(events(session).join('\n')).toContain(`${leader} steps down.`);
});

it.each<Action>([
  { do: 'stop', server: 'n1' },
  { do: 'pause', server: 'n1' },
  { do: 'wipe', server: 'n1' },
  { do: 'part', servers: ['n1'] },
])('performs $do once if it arrives twice at the same instant', async (action) => {
  const { session } = await settled();
  await Promise.all([session.act(action), session.act({ ...action })]);
  expect(session.plan.steps).toHaveLength(1);
  await session.seek(SETTLED_MS + 1);
  await session.act(action);
  expect(session.plan.steps).toHaveLength(2);
});

it('rewinds and resumes without replaying the run', async () => {
  const { session } = await settled();
  const { run } = session;
  const roles = rolesIn(session.frame);
  session.play(100);
  expect(leaderOf(session.frame)).toBeNull();
  session.play(SETTLED_MS);
  expect(rolesIn(session.frame)).toBe(roles);
  expect(session.run).toBe(run);
});

it.each([
  ['slow playback', [0.8]],
  ['fast playback', [160]],
  ['a long frame and a short one', [1000, 160]],
])('acts during %s without simulating the run again', async (_, framesMs) => {
  const { session } = await settled();
  const { run } = session;
  for (const frameMs of framesMs) session.play(session.positionMs + frameMs);
  await session.act({ do: 'write', server: null });
  expect(session.run === run, 'continues the same run').toBe(true);
  expect(session.plan.steps).toMatchObject([{ atMs: SETTLED_MS + Math.ceil(framesMs[0] ?? 0) }]);
});

it('steps to the very next event after fast playback is paused', async () => {
  const session = new Session({ seed: 1, steps: [] });
  session.play(10);
  session.play(5000);
  await session.next();
  expect(session.positionMs).toBeLessThanOrEqual(210);
  expect(session.endMs).toBe(Math.ceil(session.positionMs));
});

it('discards later steps when the user acts after rewinding', async () => {
  const { session, leader } = await settled();
  await session.act({ do: 'stop', server: leader });
  await session.seek(1500);
  session.play(SETTLED_MS - 50);
  await session.act({ do: 'write', server: null });
  expect(session.plan.steps).toEqual([
    { atMs: SETTLED_MS - 50, action: { do: 'write', server: null } },
  ]);
  await session.seek(1500);
  expect(leaderOf(session.frame)?.id).toBe(leader);
});

it('produces the same run from the same plan at any playback speed', async () => {
  const { session, leader } = await settled();
  const [other = ''] = session.frame.servers.map(({ id }) => id).filter((id) => id !== leader);
  await session.act({ do: 'clients-on' });
  await session.act({ do: 'part', servers: [leader, other] });
  for (let ms = 1000; ms <= 1700; ms += 7) await session.seek(ms);
  await session.act({ do: 'heal' });
  await session.seek(2400);
  const again = new Session(session.plan);
  await again.seek(2400);
  expect(events(again)).toEqual(events(session));
  expect(again.plan).toEqual(session.plan);
});

it('stops after two minutes, the latest time that a link can encode', async () => {
  // Stop all servers so that the simulation is fast.
  const steps = ['n1', 'n2', 'n3', 'n4', 'n5'].map((server): Step => {
    return { atMs: 10, action: { do: 'stop', server } };
  });
  const session = new Session({ seed: 1, steps });
  await session.seek(119_900);
  expect(session.isOver).toBe(false);
  await session.next();
  await session.next();
  await session.seek(500_000);
  expect(session.isOver).toBe(true);
  expect(parseLink(formatLink(session.plan))).toEqual({ seed: 1, steps, atMs: 120_000 });
});

it('steps forward and backward between events', async () => {
  const { session } = await settled();
  session.play(0);
  const moments: number[] = [];
  for (let i = 0; i < 6; i += 1) {
    await session.next();
    moments.push(session.positionMs);
  }
  expect(moments).toEqual([...moments].sort((a, b) => a - b));
  session.previous();
  expect(session.positionMs).toBe(moments[4]);
});

it('preserves all invariants under crashes, pauses, cut links and membership changes', async () => {
  const steps: Step[] = [
    { atMs: 600, action: { do: 'clients-on' } },
    { atMs: 900, action: { do: 'add', server: 'n6' } },
    { atMs: 1300, action: { do: 'pause', server: 'n1' } },
    { atMs: 1600, action: { do: 'cut', servers: ['n2', 'n3'] } },
    { atMs: 1900, action: { do: 'resume', server: 'n1' } },
    { atMs: 2100, action: { do: 'stop', server: 'n4' } },
    { atMs: 2300, action: { do: 'heal' } },
    { atMs: 2400, action: { do: 'start', server: 'n4' } },
    { atMs: 2900, action: { do: 'remove', server: 'n6' } },
    { atMs: 3300, action: { do: 'read', server: 'n1' } },
    { atMs: 3300, action: { do: 'read', server: 'n2' } },
  ];
  const session = new Session({ seed: 2, steps });
  await session.seek(4000);
  expect(session.run.violation).toBeNull();
  const texts = events(session).join('\n');
  expect(texts).toContain('The members are now n1, n2, n3, n4, n5 and n6.');
  expect(session.frame.servers.find(({ id }) => id === 'n6')?.status).toBe('absent');
  expect(texts).toContain('n1 rejects the read. It is not the leader');
  expect(texts).toContain('n2 serves the read');
});
