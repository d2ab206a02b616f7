import { expect, it } from 'vitest';
import { silentLogger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { systemClock } from '../../../internal/time/clock.ts';
import { reportApplyFailure } from '../../../raft/apply-failure.ts';
import { wrapError } from '../../../raft/errors.ts';
import { failureOf } from '../../../raft/failure.ts';
import { EMPTY_STATUS } from '../empty-status.ts';
import { decodeBody, encodeBody } from './bodies.ts';
import { STATUS, statusHandlers } from './status.ts';

const full = Object.assign(new Error('secret'), { code: 'ENOSPC' });

it.each([
  ['ERR_FSM_APPLY', reportApplyFailure([], full, silentLogger)],
  ['ERR_STORE_FULL', wrapError('ERR_STORE_FAILED', 'failed to swap', full)],
  ['ERR_STORE_FAILED', wrapError('ERR_STORE_FAILED', 'failed to swap', 'secret')],
  [
    'ERR_INVALID_FSM_RESULT',
    new RaftError('ERR_INVALID_FSM_RESULT', 'expected a snapshot, got secret'),
  ],
  ['ERR_REMOTE', new RaftError('ERR_REMOTE', 'secret')],
  ['ERR_FSM_APPLY', new RaftError('ERR_REMOTE', 'the state machine failed to apply entry secret')],
  ['', Object.assign(new Error('secret'), { code: 'secret' })],
])('reveals error details only to callers with admin permission: %s', async (code, error) => {
  const failure = failureOf(error, systemClock);
  expect(failure.code).toBe(code);
  const followers = [
    {
      id: 'b',
      matchIndex: 0,
      sinceLastContactMs: 0,
      installingSnapshot: false,
      isFull: false,
      failure,
    },
  ];
  const [handler] = statusHandlers({ status: () => ({ ...EMPTY_STATUS, failure, followers }) });
  const secretsFor = async (permission: 'status' | 'admin') => {
    const body = await handler?.handle(encodeBody(null), {
      name: '',
      permission,
      disconnected: Promise.resolve(),
    });
    return JSON.stringify(decodeBody('status', body, STATUS.readResult)).split('secret').length - 1;
  };
  expect([await secretsFor('status'), await secretsFor('admin')]).toEqual([0, 2]);
});

it('reads the status of a server that sends no certificate warning time', () => {
  const { certificateWarningMs: _, ...sent } = { ...EMPTY_STATUS, certificateExpiryMs: 5 };
  const status = decodeBody('status', encodeBody(sent), STATUS.readResult);
  expect(status).toMatchObject({ certificateExpiryMs: 5, certificateWarningMs: null });
});

it('reads the status of a server that does not watch its garbage collector', () => {
  const { needsGCTuning: _, ...sent } = EMPTY_STATUS;
  const read = (status: object) => decodeBody('status', encodeBody(status), STATUS.readResult);
  expect(read(sent).needsGCTuning).toBe(false);
  expect(read({ ...sent, needsGCTuning: true }).needsGCTuning).toBe(true);
});

it('reads the status of a server that reports neither its mark nor emptied voters', () => {
  const { isNew: _, emptiedVoters: __, ...sent } = EMPTY_STATUS;
  const read = (status: object) => decodeBody('status', encodeBody(status), STATUS.readResult);
  expect(read(sent)).toMatchObject({ isNew: false, emptiedVoters: [] });
  expect(read({ ...sent, isNew: true, fromALaterRelease: 1 })).toEqual({
    ...EMPTY_STATUS,
    isNew: true,
  });
});

it('spells an emptied voter as it spells that member', () => {
  const member = { id: 'b\n', address: 'b:1', suffrage: 0 };
  const sent = { ...EMPTY_STATUS, members: [member], emptiedVoters: [member.id] };
  const { members, emptiedVoters } = decodeBody('status', encodeBody(sent), STATUS.readResult);
  expect(emptiedVoters).toEqual(members.map(({ id }) => id));
});
