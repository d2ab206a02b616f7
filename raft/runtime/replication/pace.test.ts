import { expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { newLeader, peerOf } from '../../../dev/fixtures/core.ts';
import { logOf, VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { NODE_LIMITS } from '../node-limits.ts';
import { Pace } from './pace.ts';

/**
 * A follower that is far behind, and gets one request with `partBytes` in 5 ms while entries are
 * committed without it.
 */
function setUp({
  commitIndex = 1000,
  commits = 1,
  growth = 0,
  inMemory = false,
  isJoining = false,
} = {}) {
  const time = new VirtualTime();
  const { node } = newLeader();
  node.commitIndex = commitIndex;
  const context = newContext({ node, clock: time.clock });
  const peer = peerOf(node, 'b');
  const pace = new Pace(context, peer);
  const old = logOf(10, 1, NODE_LIMITS.requestBytes);
  peer.sendIndex = 11;
  if (isJoining) peer.joining = 'filling';
  let went = 0;
  const sendPart = async (newBytes = growth): Promise<void> => {
    context.entries.append([inMemory ? old : logOf(1000, 1, newBytes)], 0);
    node.commitIndex += commits;
    peer.inFlight = 1;
    pace.sent([old], () => {
      went += 1;
    });
    await time.pass(5);
  };
  const answer = (): void => {
    peer.inFlight -= 1;
    pace.answered();
  };
  return { time, pace, peer, sendPart, answer, went: () => went };
}

it('pauses for 50 ms after a part of the old entries', async () => {
  const { time, sendPart, answer, went } = setUp();
  await sendPart();
  answer();
  await time.pass(49);
  expect(went()).toBe(0);
  await time.pass(1);
  expect(went()).toBe(1);
});

it('makes requests smaller while clients write', async () => {
  const { requestBytes } = NODE_LIMITS;
  const writing = setUp();
  expect(writing.pace.requestBytes).toBe(requestBytes);
  await writing.sendPart();
  expect(writing.pace.requestBytes).toBe(requestBytes / 4);
  const idle = setUp({ commits: 0 });
  await idle.sendPart();
  expect(idle.pace.requestBytes).toBe(requestBytes);
});

it('waits for the replies to all requests of a part', async () => {
  const { time, peer, sendPart, answer, went } = setUp();
  await sendPart();
  peer.inFlight = 2;
  answer();
  await time.pass(100);
  expect(went()).toBe(0);
  answer();
  await time.pass(100);
  expect(went()).toBe(1);
});

it('pauses when it has sent 1.1 times what the log has grown since the last pause', async () => {
  const { sendPart, went } = setUp();
  await sendPart(1.9 * NODE_LIMITS.requestBytes);
  await sendPart();
  expect(went()).toBe(2);
  await sendPart();
  expect(went()).toBe(2);
});

it.each([
  ['nothing is committed meanwhile', { commits: 0 }],
  ['a majority needs the follower', { commitIndex: 5 }],
  ['the log grows too fast', { growth: NODE_LIMITS.requestBytes }],
  ['the entries are in memory', { inMemory: true }],
  ['the server is being added', { isJoining: true }],
])('does not pause when %s', async (_when, options) => {
  const { sendPart, went } = setUp(options);
  await sendPart();
  expect(went()).toBe(1);
});

it('sends nothing more once it is closed', async () => {
  for (const closeFirst of [true, false]) {
    const { pace, time, sendPart, answer, went } = setUp();
    await sendPart();
    if (closeFirst) pace.close();
    answer();
    pace.close();
    await time.pass(1000);
    expect(went()).toBe(0);
  }
});
