import { expect, it } from 'vitest';
import { EMPTY_STATUS } from '../../raft/node-status.ts';
import { decodeBody, encodeBody } from './bodies.ts';
import { STATUS, statusHandlers } from './status.ts';

it.each([
  'the state machine failed to apply entry 7@2:0a1b2c3d (LogCommand, 4 bytes): secret',
  'the state machine failed to apply a batch, entries 1 to 2: secret',
  'failed to restore snapshot: secret',
])('shows the error of a state machine only to those who may read data: %s', async (message) => {
  const failure = { code: 'ERR_FSM_APPLY', message, timeMs: 0 };
  const followers = [{ id: 'b', matchIndex: 0, silenceMs: 0, failure: message }];
  const [handler] = statusHandlers({ status: () => ({ ...EMPTY_STATUS, failure, followers }) });
  const secretsFor = async (right: 'status' | 'admin') => {
    const body = await handler?.answer(encodeBody(null), { name: '', right });
    return JSON.stringify(decodeBody('status', body, STATUS.answer)).split('secret').length - 1;
  };
  expect([await secretsFor('status'), await secretsFor('admin')]).toEqual([0, 2]);
});
