import { once } from 'node:events';
import { MessageChannel } from 'node:worker_threads';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startSoleVoter } from '../dev/fixtures/snapshot/sole-voter.ts';
import { type Log, silentLogger } from '../index.ts';
import { newWorkerFSM } from './worker-fsm.ts';

const COUNT = Uint8Array.of(0);
/** A full batch of these takes longer than a shutdown waits. */
const SLOW = Uint8Array.of(1);
const THROW_IN_TIMER = Uint8Array.of(2);

const MODULE = `data:text/javascript,${encodeURIComponent(`
  export default ({ port }) => ({
    count: 0,
    async apply({ data: [kind] }) {
      if (kind === 1) {
        port.postMessage('slow');
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
      }
      if (kind === 2) await new Promise((done) => setTimeout(() => { done(); throw new Error('a bug'); }));
      return (this.count += 1);
    },
    snapshot() {
      const state = Uint8Array.of(this.count);
      return { persist: (sink) => sink.write(state), release() {} };
    },
    async restore(reader) {
      this.meta = reader.meta;
      for await (const [count] of reader) this.count = count;
    },
    read() { return { count: this.count, meta: this.meta }; },
    close() { port.postMessage({ closedAt: this.count }); },
  });`)}`;

async function newCounter() {
  const { port1: events, port2: port } = new MessageChannel();
  onTestFinished(() => events.close());
  const countAtClose = new Promise((resolve) => {
    events.on('message', (event) => event !== 'slow' && resolve(event.closedAt));
  });
  return { fsm: await newWorkerFSM(MODULE, { port }, { transfer: [port] }), events, countAtClose };
}

it('applies batches in order, and restarts from its snapshot and the log', async () => {
  const { fsm } = await newCounter();
  const { raft, store, snaps } = await startSoleVoter(fsm);
  const counts = Array.from({ length: 200 }, (_, at) => at + 1);
  expect(await Promise.all(counts.map(() => raft.apply(COUNT)))).toEqual(counts);
  await raft.snapshot();
  const meta = { index: raft.lastIndex(), term: raft.currentTerm() };
  await raft.apply(COUNT);
  await raft.shutdown();

  const restarted = await newCounter();
  await startSoleVoter(restarted.fsm, { store, snaps });
  expect(await restarted.fsm.call('read')).toEqual({ count: 201, meta });
});

it('drops the rest of a batch at shutdown, and closes the FSM without an error', async () => {
  const { fsm, events, countAtClose } = await newCounter();
  const logger = { ...silentLogger, error: vi.fn() };
  const { raft } = await startSoleVoter(fsm, { config: { logger } });
  const commands = Array.from({ length: 64 }, () => raft.apply(SLOW));
  await once(events, 'message');
  await raft.shutdown();
  expect(await countAtClose).toBeLessThan(64);
  expect(commands.at(-1)?.outcome()).toBe('unknown');
  expect(logger.error).not.toHaveBeenCalled();
});

it('applies nothing after an uncaught error, and closes the FSM', async () => {
  const { fsm, countAtClose } = await newCounter();
  const logger = { ...silentLogger, error: vi.fn() };
  const { raft } = await startSoleVoter(fsm, { config: { logger } });
  for (const command of [THROW_IN_TIMER, COUNT, COUNT]) void raft.apply(command);
  expect(await raft.stopped).toMatchObject({ code: 'ERR_FSM_WORKER', cause: { message: 'a bug' } });
  expect(await countAtClose).toBe(1);
  expect(logger.error.mock.lastCall?.[0]).toMatchObject({
    stack: expect.stringContaining('data:'),
  });
});

it('gives a proxy around the FSM copies of the entries', async () => {
  const { fsm } = await newCounter();
  onTestFinished(() => fsm.close());
  const applyBatch = async (logs: readonly Log[]) => {
    const responses = await fsm.applyBatch(logs);
    for (const { data } of logs) data?.fill(0xff);
    return responses;
  };
  const proxy = new Proxy(fsm, {
    get: (_, name) => (name === 'applyBatch' ? applyBatch : Reflect.get(fsm, name)),
  });
  const { raft, store } = await startSoleVoter(proxy);
  await raft.apply(COUNT);
  expect((await store.getLog(raft.lastIndex())).data).toEqual(COUNT);
});

it('rejects a port that is not listed in transfer', async () => {
  const { port1: port } = new MessageChannel();
  onTestFinished(() => port.close());
  await expect(newWorkerFSM(MODULE, { port })).rejects.toMatchObject({
    code: 'ERR_INVALID_ARGUMENT',
    message: expect.stringContaining('options.transfer'),
  });
});
