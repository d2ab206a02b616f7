import { expect, it } from 'vitest';
import { seededRandom } from '../../../internal/random.ts';
import { newVirtualClock } from '../../../testing/index.ts';
import { parseEntries } from '../peers/peer-bodies.ts';
import { ClientSession } from './client-session.ts';
import { decodeEntry } from './entry.ts';
import { type Rejection, SessionRunner } from './session-runner.ts';

type Reply = () => Promise<Rejection | null>;

/** Returns a command's timeout error, after the leader sent these replies to an earlier one. */
async function timeoutAfter(replies: Reply[]): Promise<string> {
  const clock = newVirtualClock();
  const runner: SessionRunner = new SessionRunner({
    clock,
    session: new ClientSession('a', { supportedVersions: [], versionOf: () => 1 }, seededRandom(1)),
    maxCommandSize: undefined,
    async propose([bytes = new Uint8Array()]) {
      const entry = decodeEntry(bytes);
      if (entry.kind !== 'open') return replies.shift()?.() ?? new Promise(() => {});
      const session = { id: entry.session, next: 1, machines: entry.machines };
      runner.notify({ kind: 'session', session, opened: entry.session });
      return null;
    },
  });
  const apply = () => runner.apply({ machine: '', data: Uint8Array.of(1) }, 1000).catch(String);
  void apply();
  await clock.sleep(1000);
  const second = apply();
  await clock.sleep(1000);
  return String(await second);
}

const noLeader: Reply = () => Promise.reject(new Error('there is no leader'));

it('includes in a timeout error why the leader was unreachable', async () => {
  expect(await timeoutAfter([noLeader])).toMatch(/longer than 1000 ms: there is no leader$/);
});

it('omits resolved failures and rejections of other commands from a timeout error', async () => {
  const rejected: Reply = async () => ({ batchIndex: 0, error: new Error('bad password: secret') });
  expect(await timeoutAfter([rejected])).toMatch(/longer than 1000 ms$/);
  expect(await timeoutAfter([noLeader, async () => null])).toMatch(/longer than 1000 ms$/);
});

it('resends a large command and the renewal behind it in requests that the leader accepts', async () => {
  const clock = newVirtualClock();
  const requests: (readonly Uint8Array[])[] = [];
  const runner: SessionRunner = new SessionRunner({
    clock,
    session: new ClientSession('a', { supportedVersions: [], versionOf: () => 1 }, seededRandom(1)),
    maxCommandSize: undefined,
    async propose(entries) {
      const entry = decodeEntry(entries[0] ?? new Uint8Array());
      if (entry.kind !== 'open') return new Promise(() => requests.push(entries));
      const session = { id: entry.session, next: 1, machines: entry.machines };
      runner.notify({ kind: 'session', session, opened: entry.session });
      return null;
    },
  });
  void runner.apply({ machine: '', data: new Uint8Array(6 * 2 ** 20) }, 0);
  await clock.sleep(1);
  void runner.apply({ machine: '', data: Uint8Array.of(1), isUrgent: true }, 0);
  await clock.sleep(1);
  requests.length = 0;
  runner.notify({ kind: 'resend' });
  await clock.sleep(1);
  const resent = requests.flatMap(parseEntries).map(decodeEntry);
  expect(resent.map((entry) => entry.kind === 'command' && entry.number)).toEqual([1, 2]);
});
