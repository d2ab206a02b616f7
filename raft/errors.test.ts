import { describe, expect, it, onTestFinished } from 'vitest';
import { RaftError } from '../internal/raft-error.ts';
import * as errors from './errors.ts';

const { asError, isKeyNotFound } = errors;

/** hashicorp's error messages. */
const texts: Record<string, string> = {
  ErrNotLeader: 'node is not the leader',
  ErrNotVoter: 'node is not a voter',
  ErrLeadershipLost: 'leadership lost while committing log',
  ErrAbortedByRestore: 'snapshot restored while committing log',
  ErrRaftShutdown: 'raft is already shutdown',
  ErrEnqueueTimeout: 'timed out enqueuing operation',
  ErrNothingNewToSnapshot: 'nothing new to snapshot',
  ErrUnsupportedProtocol: 'operation not supported with current protocol version',
  ErrCantBootstrap: 'bootstrap only works on new clusters',
  ErrLeadershipTransferInProgress: 'leadership transfer in progress',
  ErrTransportShutdown: 'transport shutdown',
  ErrPipelineShutdown: 'append pipeline closed',
  ErrIncompatibleLogStore: 'log store does not implement some required methods or malformed',
  ErrLogNotFound: 'log not found',
  ErrPipelineReplicationNotSupported: 'pipeline replication not supported',
  ErrKeyNotFound: 'not found',
};

const sentinels = Object.entries(errors).filter(
  (named): named is [string, RaftError] => named[1] instanceof RaftError,
);

describe('sentinel errors', () => {
  it('match Go’s names and messages', () => {
    const messages = Object.fromEntries(sentinels.map(([name, { message }]) => [name, message]));
    expect(messages).toEqual(texts);
  });

  it('have unique codes derived from their names', () => {
    const codes = sentinels.map(([, { code }]) => code);
    expect(new Set(codes).size).toBe(codes.length);
    for (const [name, { code }] of sentinels) {
      expect(code).toBe(name.replace(/[A-Z]/g, '_$&').slice(1).toUpperCase());
    }
  });

  it('have no stack frames, which could not identify the call that failed', () => {
    for (const [, error] of sentinels) {
      expect(error.stack).toBe(`RaftError: ${error.message}`);
    }
  });
});

describe('a sentinel error that the application has modified', () => {
  it('keeps its original code, and has no cause', () => {
    const { ErrRaftShutdown, codeOf, hasCause, hasCode } = errors;
    onTestFinished(() => {
      Object.assign(ErrRaftShutdown, { code: 'ERR_RAFT_SHUTDOWN' });
      delete ErrRaftShutdown.cause;
    });
    const cause = new RaftError('ERR_STORE_CORRUPT', 'unrelated', { cause: ErrRaftShutdown });
    Object.assign(ErrRaftShutdown, { code: 14, cause });
    expect(codeOf(ErrRaftShutdown)).toBe('ERR_RAFT_SHUTDOWN');
    expect(hasCode(ErrRaftShutdown, 'ERR_RAFT_SHUTDOWN')).toBe(true);
    expect(hasCause(cause, ['ERR_RAFT_SHUTDOWN'])).toBe(true);
    expect(hasCause(ErrRaftShutdown, ['ERR_STORE_CORRUPT'])).toBe(false);
  });
});

describe('isKeyNotFound', () => {
  it('matches by identity or by message, as Go does', () => {
    expect(isKeyNotFound(errors.ErrKeyNotFound)).toBe(true);
    expect(isKeyNotFound(new Error('not found'))).toBe(true);
    expect(isKeyNotFound(new Error('key not found'))).toBe(false);
    expect(isKeyNotFound('not found')).toBe(false);
  });
});

describe('asError', () => {
  it('returns errors unchanged and wraps other thrown values', () => {
    const error = new RaftError('ERR_STORE_READ', 'x', { cause: 'y' });
    expect(asError(error)).toBe(error);
    expect(error).toMatchObject({ name: 'RaftError', code: 'ERR_STORE_READ', cause: 'y' });
    expect(asError('text')).toEqual(new Error('text'));
    expect(asError(undefined).message).toBe('undefined');
    expect(asError(Object.create(null)).message).toBe('an object');
  });
});
