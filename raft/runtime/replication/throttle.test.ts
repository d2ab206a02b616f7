import { expect, it } from 'vitest';
import { newContext } from '../../../dev/fixtures/context.ts';
import { newLeader, peerOf } from '../../../dev/fixtures/core.ts';
import { logOf, VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { NODE_LIMITS } from '../shared/node-limits.ts';
import { summarize, Throttle } from './throttle.ts';

/**
 * Simulates a lagging follower that receives one full-size request every 5 ms while entries commit
 * without it.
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
  const throttle = new Throttle(context, peer);
  const old = logOf(10, 1, NODE_LIMITS.requestBytes);
  peer.sendIndex = 11;
  if (isJoining) peer.join.phase = 'catching-up';
  let resumed = 0;
  const sendBurst = async (newBytes = growth): Promise<void> => {
    context.entries.append([inMemory ? old : logOf(1000, 1, newBytes)], 0);
    node.commitIndex += commits;
    peer.inFlight = 1;
    throttle.onSent(summarize([old]), () => {
      resumed += 1;
    });
    await time.pass(5);
  };
  const reply = (): void => {
    peer.inFlight -= 1;
    throttle.onReply();
  };
  return { time, throttle, peer, sendBurst, reply, resumed: () => resumed };
}

it('pauses for 50 ms after a burst of old entries', async () => {
  const { time, sendBurst, reply, resumed } = setUp();
  await sendBurst();
  reply();
  await time.pass(49);
  expect(resumed()).toBe(0);
  await time.pass(1);
  expect(resumed()).toBe(1);
});

it('makes requests smaller while clients write', async () => {
  const { requestBytes } = NODE_LIMITS;
  const writing = setUp();
  expect(writing.throttle.requestBytes).toBe(requestBytes);
  await writing.sendBurst();
  expect(writing.throttle.requestBytes).toBe(requestBytes / 4);
  const idle = setUp({ commits: 0 });
  await idle.sendBurst();
  expect(idle.throttle.requestBytes).toBe(requestBytes);
});

it('waits for all replies in a burst before starting the pause', async () => {
  const { time, peer, sendBurst, reply, resumed } = setUp();
  await sendBurst();
  peer.inFlight = 2;
  reply();
  await time.pass(100);
  expect(resumed()).toBe(0);
  reply();
  await time.pass(100);
  expect(resumed()).toBe(1);
});

it('pauses only after sending three times the log growth since the last pause', async () => {
  const { sendBurst, resumed } = setUp();
  await sendBurst(0.9 * NODE_LIMITS.requestBytes);
  await sendBurst();
  expect(resumed()).toBe(2);
  await sendBurst();
  expect(resumed()).toBe(2);
});

it.each([
  ['nothing is committed meanwhile', { commits: 0 }],
  ['the follower is needed for a quorum', { commitIndex: 5 }],
  ['the log grows too fast', { growth: NODE_LIMITS.requestBytes }],
  ['the entries are in memory', { inMemory: true }],
  ['the server is being added', { isJoining: true }],
])('does not pause when %s', async (_when, options) => {
  const { sendBurst, resumed } = setUp(options);
  await sendBurst();
  expect(resumed()).toBe(1);
});

it('sends nothing more once it is closed', async () => {
  for (const closeFirst of [true, false]) {
    const { throttle, time, sendBurst, reply, resumed } = setUp();
    await sendBurst();
    if (closeFirst) throttle.close();
    reply();
    throttle.close();
    await time.pass(1000);
    expect(resumed()).toBe(0);
  }
});
