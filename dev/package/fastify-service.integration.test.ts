// A Fastify service with pino, written against the built package as an application would be.

import { join } from 'node:path';
import Fastify from 'fastify';
import {
  Channel,
  defaultConfig,
  errors,
  type FSM,
  newRaft,
  type Observation,
  type Raft,
  type Transport,
} from 'quorate';
import { newLogger, newObserver } from 'quorate/observer';
import { newFileSnapshotStore } from 'quorate/snapshot';
import { newLMDBStore } from 'quorate/store/lmdb';
import { newTCPTransport } from 'quorate/transport';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../fixtures/real-world.ts';

const TIMEOUT_MS = 60_000;

class Counter implements FSM {
  #count = 0;

  apply(): number {
    this.#count += 1;
    return this.#count;
  }

  snapshot(): ReturnType<FSM['snapshot']> {
    const state = Buffer.from(String(this.#count));
    return { persist: async (sink) => void (await sink.write(state)), release() {} };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    let state = '';
    for await (const chunk of reader) state += Buffer.from(chunk);
    this.#count = Number(state);
  }
}

function withAuditTrail(fsm: FSM, trail: number[]): FSM {
  return {
    apply(log) {
      trail.push(log.index);
      return fsm.apply(log);
    },
    snapshot: () => fsm.snapshot(),
    restore: (reader) => fsm.restore(reader),
  };
}

/** Retries while no leader is known. It does not sleep, so it relies on the node to yield. */
async function increment(raft: Raft): Promise<unknown> {
  const deadlineMs = Date.now() + TIMEOUT_MS;
  for (;;) {
    try {
      return await raft.apply(Buffer.from('increment'));
    } catch (error) {
      const isElecting =
        error instanceof errors.ErrNotLeader &&
        ['', raft.status().id].includes(raft.leaderWithID().id);
      if (!isElecting || Date.now() > deadlineMs) throw error;
    }
  }
}

async function startService(id: string, directory: string, transport: Transport) {
  const lines: string[] = [];
  const output = { write: (line: string) => void lines.push(line) };
  const logger = newLogger({ name: id, output }).child({}, { redact: ['token'] });

  const trail: number[] = [];
  const fsm = withAuditTrail(new Counter(), trail);
  const store = await newLMDBStore({ path: join(directory, id, 'raft') });
  const snapshots = await newFileSnapshotStore(join(directory, id), 2);
  const config = { ...defaultConfig(), localID: id, logger };
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  const leaders = new Channel<Observation>(16);
  raft.registerObserver(
    newObserver(leaders, false, ({ data }) => data.kind === 'LeaderObservation'),
  );

  const app = Fastify({ loggerInstance: logger });
  app.post('/count', async () => ({ count: await increment(raft) }));
  app.setErrorHandler((error, request, reply) => {
    request.log.error({ err: error, token: request.headers.authorization }, 'write failed');
    return reply.code(error instanceof errors.ErrNotLeader ? 503 : 500).send(error);
  });
  app.addHook('onClose', async () => {
    await raft.shutdown();
    await store.close();
  });
  onTestFinished(() => app.close());
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  return { app, url, raft, leaders, lines, trail };
}

async function post(url: string) {
  const headers = { authorization: 'hunter2' };
  const response = await fetch(`${url}/count`, { method: 'POST', headers });
  return { status: response.status, body: await response.json() };
}

it('logs errors, retries, observes the leader and shuts down in a Fastify service', async () => {
  const directory = await temporaryDirectory(onTestFinished);
  const listen = () => newTCPTransport('127.0.0.1:0', null, 3, TIMEOUT_MS);

  // The first request arrives before the election. A sole voter cannot lose leadership afterward.
  const transportA = await listen();
  const a = await startService('a', directory, transportA);
  await a.raft.bootstrapCluster({
    servers: [{ suffrage: 0, id: 'a', address: transportA.localAddr() }],
  });
  expect(await post(a.url)).toEqual({ status: 200, body: { count: 1 } });

  // The leader contacts the second server while that server is still starting.
  const transportB = await listen();
  await a.raft.addNonvoter('b', transportB.localAddr(), 0, { unchecked: true });
  const b = await startService('b', directory, transportB);
  const { value: observation } = await b.leaders.receive(AbortSignal.timeout(TIMEOUT_MS));
  expect(observation?.data).toMatchObject({ leaderID: 'a' });

  await b.raft.waitForApplied(a.raft.lastIndex());
  expect(a.trail).toHaveLength(1);
  expect(b.trail).toEqual(a.trail);

  expect(await post(b.url)).toMatchObject({
    status: 503,
    body: { code: 'ERR_NOT_LEADER', message: 'node is not the leader' },
  });
  const logged = b.lines.find((line) => line.includes('write failed'));
  expect(logged).toContain('node is not the leader');
  expect(logged).toContain('[Redacted]');
  expect(b.lines.join('')).not.toContain('hunter2');

  await Promise.all([a.app.close(), b.app.close()]);
  expect(await Promise.all([a.raft.stopped, b.raft.stopped])).toEqual([null, null]);
  await expect(increment(a.raft)).rejects.toBeInstanceOf(errors.ErrRaftShutdown);
});
