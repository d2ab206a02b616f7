import { expect, it } from 'vitest';
import { votersOf } from './frame.ts';
import { parseLink } from './link.ts';
import { Session } from './session.ts';
import { summarizeCluster } from './summary.ts';

/** Plays the steps of a link. With this seed, n2 is the leader after one second. */
async function play(steps: string, atMs: number): Promise<Session> {
  const plan = parseLink(`seed=11&steps=${steps}`);
  if (plan === null) throw new Error(`expected valid steps, got ${steps}`);
  const session = new Session(plan);
  await session.seek(atMs);
  expect(session.run.violation).toBeNull();
  return session;
}

const eventsOf = ({ recording }: Session): string[] =>
  recording.events.map(({ text, why }) => `${text} ${why}`.trim());

it.each([
  ['there is no leader', '1000.stop.n2_1010.add.n6'],
  ['the leader stops', '1000.add.n6_1010.stop.n2'],
  ['the leader is isolated', '1000.part.n2_1010.add.n6'],
  ['the leader is paused', '1000.pause.n2_1010.add.n6'],
  ['the server is unreachable', '1000.part.n6_1000.add.n6_3200.heal'],
])('adds a server even if %s at first', async (_, steps) => {
  const session = await play(steps, 4005);
  expect(votersOf(session.frame)).toContain('n6');
  expect(eventsOf(session).filter((text) => /^The members.*n6/.test(text))).toEqual([
    'The members are now n1, n2, n3, n4, n5 and n6. The configuration entry is committed.',
  ]);
});

it('does not call a server a follower before it has joined', async () => {
  const { frame } = await play('1000.add.n6', 1010);
  expect(summarizeCluster(frame).title).toBe('n2 is the leader; n1, n3, n4 and n5 are followers.');
});

it('stops adding a server that is removed while it joins', async () => {
  const session = await play('1000.add.n6_1010.remove.n6_1500.add.n7', 2500);
  expect(votersOf(session.frame)).toEqual(['n1', 'n2', 'n3', 'n4', 'n5', 'n7']);
  expect(session.recording.latest('n6')?.status).toBe('absent');
  expect(eventsOf(session).join('\n')).not.toContain('n6 has not joined');
});

it.each([
  ['the leader stops before it responds', '1000.remove.n3_1070.stop.n2'],
  ['the leader is paused before it responds', '1000.remove.n3_1070.pause.n2'],
  ['the leader is isolated before it responds', '1000.remove.n3_1070.part.n2'],
  ['the server is stopped', '900.stop.n3_1000.remove.n3'],
])('takes a removed server off the stage even if %s', async (_, steps) => {
  const session = await play(steps, 3000);
  expect(votersOf(session.frame)).not.toContain('n3');
  expect(session.recording.latest('n3')?.status).toBe('absent');
  expect(eventsOf(session).join('\n')).not.toContain('cannot be removed');
});

it.each([
  ['twice', '1000.remove.n3_1080.remove.n3_1225.add.n3'],
  ['a moment ago', '1000.remove.n3_1100.add.n3'],
])('keeps a new server whose predecessor was removed %s', async (_, steps) => {
  const session = await play(steps, 4000);
  expect(session.recording.latest('n3')?.status).toBe('running');
  expect(votersOf(session.frame)).toContain('n3');
});

it('ends with the failure when there is no leader to remove a server', async () => {
  const session = await play('1000.stop.n2_1010.remove.n3', 1010);
  expect(eventsOf(session).at(-1)).toBe('n3 cannot be removed. The cluster has no leader.');
});

it('describes a cluster of one server, and refuses to remove that server', async () => {
  const removals = '1000.remove.n1_1300.remove.n3_1600.remove.n4_1900.remove.n5';
  const steps = `${removals}_2200.write_2300.remove.n2_2400.stop.n2_2410.start.n2`;
  const events = eventsOf(await play(steps, 3000));
  expect(events).toContain('A is committed. The only voter has it on disk.');
  expect(events).toContain('n2 cannot be removed. A cluster needs at least one voter.');
  expect(events.at(-1)).toBe('n2 is the leader of term 3. As the only voter, it elects itself.');
  expect(events.join('\n')).not.toContain('1 of 1');
});

it('writes at the same rate however often the client writes are toggled', async () => {
  const commits = async (steps: string) =>
    eventsOf(await play(steps, 2000)).filter((text) => /^[A-Z] is committed/.test(text)).length;
  const toggles = '1010.clients-off_1020.clients-on_1030.clients-off_1040.clients-on';
  expect(await commits('1000.clients-on')).toBe(5);
  expect(await commits(`1000.clients-on_${toggles}`)).toBe(5);
  expect(await commits('1000.clients-on_1010.clients-off_1500.clients-on')).toBe(2);
});
