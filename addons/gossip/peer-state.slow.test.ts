import { expect, it, onTestFinished } from 'vitest';
import { silentLogger } from '../../internal/log/logger.ts';
import { createGossip } from './create-gossip.ts';

// JSON.parse fails this test on Node.js 26 (nodejs/node#63785).
it('returns the object keys of a state value unchanged', async () => {
  const gossip = await createGossip({ name: 'a', bind: '127.0.0.1:0', logger: silentLogger });
  onTestFinished(() => gossip.close());
  const state = { first: { rack: 1, '\\': 2 }, second: { rack: 1, '\n': 2 } };
  for (const [key, value] of Object.entries(state)) gossip.setLocalState(key, value);
  expect(gossip.peerState('a')).toEqual(state);
});
