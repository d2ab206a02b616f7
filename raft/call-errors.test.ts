import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import * as quorate from '../index.ts';
import { rejectNextTurn } from '../internal/time/next-turn.ts';
import { FakeRaft, MockFSM, makeClusterCustom, makeClusterNoBootstrap } from '../testing/index.ts';
import { ErrNotLeader, wrapError } from './errors.ts';
import { rejectedFuture } from './future.ts';

const { errors, RaftError } = quorate;
const COMMAND = Uint8Array.of(1);

/** Makes two calls fail, writes to the first error as a web framework does, and returns both. */
async function failTwice(call: () => PromiseLike<unknown>, cause = () => {}) {
  const pending = [call(), call()].map((result) => result.then(null, (error) => error));
  cause();
  const [first, second] = await Promise.all(pending);
  expect(first).toBeInstanceOf(Error);
  first.headers = { cookie: 'first' };
  expect(second).toBeInstanceOf(Error);
  expect(second).not.toHaveProperty('headers');
  return [first, second];
}

function clusterWith(apply: () => unknown) {
  const fsm = { apply, snapshot: () => ({ persist() {}, release() {} }), restore() {} };
  return makeClusterCustom({ peers: 1, bootstrap: true, makeFSMFunc: () => fsm });
}

describe('the errors namespace', () => {
  it('has Go’s 12 names, which the top level no longer exports', () => {
    expect(Object.keys(errors)).toHaveLength(12);
    for (const name of Object.keys(errors)) expect(quorate).not.toHaveProperty(name);
  });

  it.each(Object.entries(errors))('matches %s and no other class', (name, Class) => {
    const error = new Class();
    expect(error.code).toBe(name.replace(/[A-Z]/g, '_$&').slice(1).toUpperCase());
    expect(Object.values(errors).filter((other) => error instanceof other)).toEqual([Class]);
  });

  it('matches an error from another realm and another copy of the package', () => {
    const foreign = runInNewContext(
      `Object.assign(new Error('x'), { name: 'RaftError', code: 'ERR_NOT_LEADER' })`,
    );
    expect(foreign instanceof errors.ErrNotLeader).toBe(true);
    expect(foreign instanceof RaftError).toBe(true);
    expect(foreign instanceof errors.ErrNotVoter).toBe(false);
  });

  it('still matches after the application has overwritten the code', () => {
    expect(Object.assign(new errors.ErrNotLeader(), { code: 14 })).toBeInstanceOf(
      errors.ErrNotLeader,
    );
  });

  it('matches neither other values nor an application’s subclass', () => {
    const others = [null, 'ERR_NOT_LEADER', { name: 'RaftError', code: 'ERR_NOT_LEADER' }];
    for (const value of [...others, Object.assign(new Error('x'), { code: 'ERR_NOT_LEADER' })]) {
      expect(value instanceof errors.ErrNotLeader).toBe(false);
      expect(value instanceof RaftError).toBe(false);
    }
    class Redirect extends errors.ErrNotLeader {}
    expect(new errors.ErrNotLeader() instanceof Redirect).toBe(false);
  });
});

describe('two failed calls', () => {
  it('get separate errors from a follower, and after a shutdown', async () => {
    await using cluster = await makeClusterNoBootstrap(1);
    for (const raft of [...cluster.rafts, new FakeRaft(new MockFSM(), { isLeader: false })]) {
      const [, notLeader] = await failTwice(() => raft.apply(COMMAND));
      expect(notLeader).toBeInstanceOf(errors.ErrNotLeader);
      await failTwice(() => raft.readIndex());
      await failTwice(() => raft.verifyLeader());
      await raft.shutdown();
      const [, shutDown] = await failTwice(() => raft.barrier());
      expect(shutDown).toBeInstanceOf(errors.ErrRaftShutdown);
      await failTwice(() => raft.snapshot());
      await failTwice(() => raft.waitForApplied(100));
    }
  });

  it('get separate errors from one signal', async () => {
    await using cluster = await clusterWith(() => {});
    const raft = await cluster.leader();
    const controller = new AbortController();
    const { signal } = controller;
    const [, error] = await failTwice(
      () => raft.apply(COMMAND, { signal }),
      () => controller.abort(),
    );
    expect(error.code).toBe('ERR_ABORTED');
    expect(error.cause).toBe(signal.reason);
  });

  it('get separate errors when the node fails', async () => {
    const bug = new Error('a bug');
    const cluster = await clusterWith(() => {
      throw bug;
    });
    const raft = await cluster.leader();
    const [, error] = await failTwice(() => raft.apply(COMMAND));
    expect(error).toMatchObject({ code: 'ERR_FSM_APPLY', stack: raft.fatal?.stack });
    expect(error.cause).toBe(bug);
    expect(await raft.stopped).not.toHaveProperty('headers');
  });

  it('get separate causes', async () => {
    const shared = wrapError('ERR_NOT_APPLIED', 'no leader', ErrNotLeader);
    const [first, second] = await failTwice(() => rejectNextTurn(undefined, shared));
    expect(first.cause).toBeInstanceOf(errors.ErrNotLeader);
    expect(second.cause).not.toBe(first.cause);
  });

  it('pass on an error of another class only once', async () => {
    const shared = Object.assign(new TypeError('no clock'), { code: 'ECLOCK' });
    const [first, second] = await failTwice(() => rejectedFuture(shared));
    expect(first).toBe(shared);
    expect(second).toMatchObject({ code: 'ECLOCK', message: 'no clock', cause: shared });
  });
});

describe('a failed future', () => {
  it('gives the same error to await and to error()', async () => {
    const future = rejectedFuture(ErrNotLeader);
    await expect(future).rejects.toBe(await future.error());
  });

  it('leaves the application’s stack trace limit as it was', async () => {
    const limit = Error.stackTraceLimit;
    await rejectedFuture(ErrNotLeader).error();
    expect(Error.stackTraceLimit).toBe(limit);
  });
});
