import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import { Writable } from 'node:stream';
import { afterEach, describe, expect, it } from 'vitest';
import { bundleProgram } from '../../dev/fixtures/bundled-program.ts';
import { needs } from '../../dev/fixtures/needs.ts';
import { LineQueue, nonBlockingOutput, standardError } from './log-output.ts';

const children: ChildProcess[] = [];
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
});

/** Ways to log. Loading pino makes standard error non-blocking for the whole process. */
const writers = {
  output: `import { standardError } from './internal/log/log-output.ts';
    const log = (text) => standardError().write(text + '\\n');`,
  logger: `import { newDefaultLogger } from './internal/log/default-logger.ts';
    const logger = newDefaultLogger('');
    const log = (text) => logger.info({}, text);`,
};

/** Slows the child's clock, because an exiting process waits only 500 ms for the log reader. */
const SLOW_CLOCK = `const nowMs = performance.now();
  const now = performance.now.bind(performance);
  performance.now = () => nowMs + (now() - nowMs) / 100;`;

/** Builds a program that overflows both the pipe and the line buffer, then prints `alive`. */
function buildProgram(end: string, writer: keyof typeof writers = 'output'): Promise<string> {
  return bundleProgram(`${writers[writer]}
    for (let i = 0; i < 20000; i += 1) log('.'.repeat(80) + i);
    console.log('alive');
    process.stdin.once('data', () => { log('last words'); ${end} });`);
}

function start(program: string, stderr: 'pipe' | number): ChildProcess {
  const child = spawn(process.execPath, [program], { stdio: ['pipe', 'pipe', stderr] });
  children.push(child);
  return child;
}

async function firstLineOf(child: ChildProcess): Promise<string> {
  const [bytes] = await once(child.stdout ?? child, 'data');
  return String(bytes);
}

describe('logging to a blocked stderr', () => {
  it.for([
    ['process.exit(3)', 'output'],
    ['throw new Error()', 'logger'],
  ] as const)(
    'does not block the process, and flushes the final lines on %s',
    async ([end, writer], context) => {
      needs(context, 'Unix');
      const child = start(await buildProgram(SLOW_CLOCK + end, writer), 'pipe');
      expect(await firstLineOf(child)).toBe('alive\n');
      let log = '';
      child.stderr?.on('data', (bytes) => {
        log += bytes;
      });
      child.stdin?.write('end');
      await once(child, 'close');
      expect(/\n.* \[WARN\] {2}log: log output was blocked.*: dropped=\d+\n/.test(log)).toBe(true);
      expect(log.includes('.19999\n')).toBe(true);
      expect(log.includes('last words\n')).toBe(true);
    },
  );

  it('flushes the final lines to a slow shell pipeline', async (context) => {
    needs(context, 'Unix', 'sh');
    const script = '"$0" "$1" 2>&1 >/dev/null | { sleep 0.2; tail -n 1; }';
    const program = await buildProgram(`${SLOW_CLOCK} process.exit()`);
    const child = spawn('sh', ['-c', script, process.execPath, program]);
    children.push(child);
    child.stdin.write('end');
    expect(await firstLineOf(child)).toMatch(/last words\n$/);
  });

  it('keeps running if stderr is closed', async () => {
    const child = start(await buildProgram('process.exit(3)'), 'pipe');
    child.stderr?.destroy();
    expect(await firstLineOf(child)).toBe('alive\n');
    child.stdin?.write('end');
    expect(await once(child, 'exit')).toEqual([3, null]);
  });

  it('keeps running if stderr is a file on a full disk', async (context) => {
    needs(context, '/dev/full');
    const child = start(await buildProgram('process.exit(3)'), openSync('/dev/full', 'w'));
    expect(await firstLineOf(child)).toBe('alive\n');
    child.stdin?.write('end');
    expect(await once(child, 'exit')).toEqual([3, null]);
  });
});

describe('nonBlockingOutput', () => {
  it('bounds memory use if the stream is never read', () => {
    const stream = new Writable({ write() {} });
    const output = nonBlockingOutput(stream);
    for (let i = 0; i < 5000; i += 1) output.write(`${'.'.repeat(1000)}\n`);
    expect(stream.writableLength).toBeLessThan(stream.writableHighWaterMark + 4000);
  });

  it('delivers all lines in order under backpressure', async () => {
    const lines: string[] = [];
    const stream = new Writable({
      highWaterMark: 10,
      write(bytes, _encoding, done) {
        lines.push(String(bytes));
        setImmediate(done);
      },
    });
    const output = nonBlockingOutput(stream);
    const sent = Array.from({ length: 20 }, (_, i) => `line ${i}\n`);
    for (const line of sent) output.write(line);
    await expect.poll(() => lines).toEqual(sent);
  });

  it('wraps a stream only once, however many loggers share it', () => {
    const stream = new Writable({ write() {} });
    expect(nonBlockingOutput(stream)).toBe(nonBlockingOutput(stream));
    expect(stream.listenerCount('error')).toBe(1);
  });

  it('falls back to stderr without crashing if the stream fails', async () => {
    const stream = new Writable({ write: (_bytes, _encoding, done) => done(new Error('full')) });
    const output = nonBlockingOutput(stream);
    const written: string[] = [];
    const error = standardError();
    const { write } = error;
    error.write = (line) => written.push(line);
    try {
      output.write('first\n');
      await expect.poll(() => written).toHaveLength(1);
      output.write('second\n');
    } finally {
      error.write = write;
    }
    expect(written).toEqual(['log output failed, falling back to stderr: full\n', 'second\n']);
  });

  it('returns the shared stderr output for process.stderr', () => {
    expect(nonBlockingOutput(process.stderr)).toBe(standardError());
  });
});

/** A fake pipe that accepts `room` more bytes. */
function pipe(room: number) {
  const read: string[] = [];
  const decoder = new TextDecoder();
  const state = { room };
  const queue = new LineQueue({
    write(bytes) {
      const taken = Math.min(bytes.length, state.room);
      state.room -= taken;
      read.push(decoder.decode(bytes.subarray(0, taken)));
      return taken;
    },
  });
  return { queue, state, text: () => read.join('') };
}

it('writes lines synchronously while the sink has space', () => {
  const { queue, text } = pipe(Number.POSITIVE_INFINITY);
  queue.write('one\n');
  expect(text()).toBe('one\n');
  queue.write('two\n');
  expect(text()).toBe('one\ntwo\n');
  expect(queue.flush()).toBe(0);
});

it('buffers lines while the sink is full and writes them intact later', () => {
  const { queue, state, text } = pipe(6);
  for (const line of ['one\n', 'two\n', 'three\n']) queue.write(line);
  expect(text()).toBe('one\ntw');
  expect(queue.flush()).toBe(8);
  state.room = 100;
  expect(queue.flush()).toBe(0);
  expect(text()).toBe('one\ntwo\nthree\n');
});

it('retries automatically after the sink was full', async () => {
  const { queue, state, text } = pipe(0);
  queue.write('one\n');
  state.room = 100;
  await expect.poll(text).toBe('one\n');
});

it('drops the oldest lines beyond 1 MiB and reports the count', () => {
  const { queue, state, text } = pipe(2);
  const line = (i: number): string => `${i} ${'.'.repeat(1000)}\n`;
  for (let i = 0; i < 5000; i += 1) queue.write(line(i));
  state.room = Number.POSITIVE_INFINITY;
  queue.flush();
  const [first = '', note = '', ...rest] = text().trimEnd().split('\n');
  expect(`${first}\n`).toBe(line(0));
  const dropped = Number(/lines were dropped: dropped=(\d+)$/.exec(note)?.[1]);
  expect(rest).toHaveLength(4999 - dropped);
  expect(`${rest.at(-1)}\n`).toBe(line(4999));
  expect(rest.join('\n').length).toBeLessThanOrEqual(1024 * 1024);
  expect(rest.join('\n').length).toBeGreaterThan(1023 * 1024);
});

it('reports dropped lines as JSON when the log format is JSON', () => {
  const { queue, state, text } = pipe(0);
  for (let i = 0; i < 3; i += 1) queue.write(`{"text":"${'.'.repeat(600_000)}"}\n`);
  state.room = Number.POSITIVE_INFINITY;
  queue.flush();
  const lines = text().trimEnd().split('\n');
  expect(lines.map((line) => JSON.parse(line).dropped)).toEqual([undefined, 1, undefined]);
});
