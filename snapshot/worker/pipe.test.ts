import { MessageChannel, Worker } from 'node:worker_threads';
import { expect, it, onTestFinished } from 'vitest';
import { PipeReader } from './pipe.ts';

it('fails at a value that is too deep for this thread, and does not leave it out', async () => {
  const { port1, port2 } = new MessageChannel();
  const code = `
    const port = require('node:worker_threads').workerData;
    let deep = [];
    for (let i = 0; i < 50_000; i += 1) deep = [deep];
    for (const value of [1, deep, 3, undefined]) port.postMessage({ value });`;
  const options = { workerData: port2, transferList: [port2], resourceLimits: { stackSizeMb: 64 } };
  const worker = new Worker(code, { ...options, eval: true });
  onTestFinished(async () => void (await worker.terminate()));
  const values: unknown[] = [];
  const read = async (): Promise<void> => {
    for await (const value of new PipeReader(port1)) values.push(value);
  };
  await expect(read()).rejects.toThrow('call stack');
  expect(values).toEqual([1]);
});
