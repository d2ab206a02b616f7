import { describe, expect, it } from 'vitest';
import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { ChannelClosedError } from '../../internal/channel.ts';
import { silentLogger } from '../../internal/log/logger.ts';
import { InmemStore } from '../../store/inmem-store.ts';
import { ErrKeyNotFound } from '../errors.ts';
import { RaftState, raftStateToString } from '../state.ts';
import { type FSM, isBatchingFSM, isConfigurationStore } from './fsm.ts';
import { TimeoutNowRequest, TimeoutNowResponse } from './messages.ts';
import {
  isAtomicStable,
  KEY_CURRENT_TERM,
  KEY_LAST_VOTE_CANDIDATE,
  KEY_LAST_VOTE_TERM,
  NEEDED_SNAPSHOT,
  readRecord,
  readStoredBytes,
  readUint64,
  type StableStore,
  writeRecord,
} from './stable.ts';
import {
  RPC,
  type RPCResponse,
  supportsClose,
  supportsPreVote,
  type Transport,
} from './transport.ts';

const fsm: FSM = { apply: () => {}, snapshot: () => expect.fail(), restore: () => {} };

describe('FSM capability detection', () => {
  it('reports a capability only if the FSM has the method', () => {
    expect([isBatchingFSM(fsm), isConfigurationStore(fsm)]).toEqual([false, false]);
    expect(isBatchingFSM({ ...fsm, applyBatch: () => [] } as FSM)).toBe(true);
    expect(isBatchingFSM({ ...fsm, applyBatch: 1 } as FSM)).toBe(false);
    expect(isConfigurationStore({ ...fsm, storeConfiguration: () => {} } as FSM)).toBe(true);
    expect(isConfigurationStore({ ...fsm, storeConfiguration: 1 } as FSM)).toBe(false);
  });
});

describe('Raft states', () => {
  it('have Go’s numbers and names', () => {
    expect(RaftState).toEqual({ Follower: 0, Candidate: 1, Leader: 2, Shutdown: 3 });
    const states: number[] = [0, 1, 2, 3, 4];
    expect(states.map((state) => raftStateToString(state as RaftState))).toEqual([
      'Follower',
      'Candidate',
      'Leader',
      'Shutdown',
      'Unknown',
    ]);
  });
});

describe('a stable store', () => {
  const holding = (value: Uint8Array, number: number): StableStore => ({
    set: () => {},
    setUint64: () => {},
    get: () => value,
    getUint64: () => number,
  });
  const failing = (error: Error): StableStore => ({
    ...holding(new Uint8Array(), 0),
    get: () => Promise.reject(error),
    getUint64: () => {
      throw error;
    },
  });

  it('has Go’s keys', () => {
    const keys = [KEY_CURRENT_TERM, KEY_LAST_VOTE_TERM, KEY_LAST_VOTE_CANDIDATE];
    expect(keys.map(utf8ToString)).toEqual(['CurrentTerm', 'LastVoteTerm', 'LastVoteCand']);
  });

  it('may report a missing key by sentinel, message or zero value', async () => {
    for (const error of [ErrKeyNotFound, new Error('not found')]) {
      expect(await readUint64(failing(error), KEY_CURRENT_TERM)).toBe(0);
      expect(await readStoredBytes(failing(error), KEY_CURRENT_TERM)).toBeNull();
    }
    expect(await readStoredBytes(holding(new Uint8Array(), 0), KEY_CURRENT_TERM)).toBeNull();
    expect(await readUint64(holding(new Uint8Array(), 0), KEY_CURRENT_TERM)).toBe(0);
  });

  it('returns stored values and propagates other errors', async () => {
    expect(await readUint64(holding(utf8('x'), 7), KEY_CURRENT_TERM)).toBe(7);
    expect(await readStoredBytes(holding(utf8('x'), 7), KEY_CURRENT_TERM)).toEqual(utf8('x'));
    const broken = new Error('disk on fire');
    await expect(readUint64(failing(broken), KEY_CURRENT_TERM)).rejects.toBe(broken);
    await expect(readStoredBytes(failing(broken), KEY_CURRENT_TERM)).rejects.toBe(broken);
  });

  it('is treated as atomic only if it has setMany()', () => {
    const plain = holding(new Uint8Array(), 0);
    expect(isAtomicStable(plain)).toBe(false);
    expect(isAtomicStable({ ...plain, setMany: () => {} } as StableStore)).toBe(true);
    expect(isAtomicStable({ ...plain, setMany: true } as StableStore)).toBe(false);
  });
});

describe('transport capability detection', () => {
  it('reports a capability only if the transport has the method', () => {
    const transport = (more: object) => more as Transport;
    expect(supportsPreVote(transport({}))).toBe(false);
    expect(supportsPreVote(transport({ requestPreVote: () => {} }))).toBe(true);
    expect(supportsPreVote(transport({ requestPreVote: 1 }))).toBe(false);
    expect(supportsClose(transport({}))).toBe(false);
    expect(supportsClose(transport({ close: () => {} }))).toBe(true);
    expect(supportsClose(transport({ close: 1 }))).toBe(false);
  });
});

describe('an incoming RPC', () => {
  it('delivers only the first response', () => {
    const results: RPCResponse[] = [];
    const rpc = new RPC(new TimeoutNowRequest(), null, (result) => results.push(result));
    const response = new TimeoutNowResponse();
    rpc.respond(response, null);
    rpc.respond(null, new Error('too late'));
    expect(results).toEqual([{ response, error: null }]);
    expect([rpc.command.kind, rpc.reader]).toEqual(['TimeoutNowRequest', null]);
  });

  it('accepts exactly one response through respChan', async () => {
    const results: RPCResponse[] = [];
    const [sent, tried] = [0, 1].map(
      () => new RPC(new TimeoutNowRequest(), null, (result) => results.push(result)),
    );
    const result = { response: new TimeoutNowResponse(), error: null };
    await sent?.respChan.send(result);
    expect(tried?.respChan.trySend(result)).toBe(true);
    expect(results).toEqual([result, result]);
    await expect(sent?.respChan.send(result)).rejects.toBeInstanceOf(ChannelClosedError);
    expect(tried?.respChan.trySend(result)).toBe(false);
    tried?.respond(null, new Error('too late'));
    expect(results).toHaveLength(2);
  });
});

describe('the silent logger', () => {
  it('accepts every level and is frozen', () => {
    for (const level of ['trace', 'debug', 'info', 'warn', 'error'] as const) {
      expect(silentLogger[level]({}, 'x')).toBeUndefined();
    }
    expect(Object.isFrozen(silentLogger)).toBe(true);
  });
});

describe('a stable store record', () => {
  it('is stored as JSON, without unknown fields', async () => {
    const store = new InmemStore();
    expect(await readRecord(store, NEEDED_SNAPSHOT)).toEqual({ index: 0, term: 0 });
    const entry = { index: 7, term: 2, data: utf8('large') };
    await writeRecord(store, NEEDED_SNAPSHOT, entry);
    expect(utf8ToString(store.get(utf8('NeededSnapshot')))).toBe('{"index":7,"term":2}');
    expect(await readRecord(store, NEEDED_SNAPSHOT)).toEqual({ index: 7, term: 2 });
  });

  it.each(['2-7', 'null', '{"index":7}', '{"index":"7","term":2}', '{"index":-1,"term":2}'])(
    'is rejected as corrupt if it contains %s',
    async (text) => {
      const store = new InmemStore();
      store.set(NEEDED_SNAPSHOT.key, utf8(text));
      await expect(readRecord(store, NEEDED_SNAPSHOT)).rejects.toMatchObject({
        code: 'ERR_STATE_CORRUPT',
        message: expect.stringContaining('failed to read NeededSnapshot from the stable store: '),
      });
    },
  );
});
