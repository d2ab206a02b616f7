import { pino } from 'pino';
import { expect, it, vi } from 'vitest';
import { ComponentLogger, newNodeLogger } from './component-logger.ts';
import { newDefaultLogger, newLineLogger } from './default-logger.ts';
import { standardError } from './log-output.ts';
import { type LogFields, type Logger, named, silentLogger } from './logger.ts';
import { RateLimitedLogger, rateLimitLogs } from './rate-limit.ts';

function recordingLogger(): { logger: Logger; kept: [LogFields, string][] } {
  const kept: [LogFields, string][] = [];
  const keep = (fields: LogFields, message: string) => void kept.push([fields, message]);
  return { logger: { ...silentLogger, info: keep, error: keep }, kept };
}

it("passes an error's message as error, and the error itself as err", () => {
  const { logger, kept } = recordingLogger();
  const part = new ComponentLogger('raft', logger);
  const fields = { peer: 'b', error: new TypeError('no such host') };
  part.error(fields, 'failed');
  part.info({ peer: 'b' }, 'fine');
  expect(kept).toEqual([
    [{ peer: 'b', error: 'no such host', err: fields.error }, 'failed'],
    [{ peer: 'b' }, 'fine'],
  ]);
  expect(fields.error).toBeInstanceOf(TypeError);
});

it("gives the user's pino logger an error's code and stack", () => {
  const lines: string[] = [];
  const logger = pino({}, { write: (line) => void lines.push(line) });
  const error = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
  new ComponentLogger('raft', logger).error({ error }, 'failed');
  expect(JSON.parse(lines.join(''))).toMatchObject({
    error: 'refused',
    err: { code: 'ECONNREFUSED', stack: error.stack },
  });
});

it.each([newDefaultLogger, newLineLogger])(
  'writes an error once in an hclog line: %o',
  (create) => {
    const lines: string[] = [];
    const logger = create('raft', { write: (line) => lines.push(line.slice(25)) });
    const wrapper: Logger = {
      ...silentLogger,
      error: (fields, text) => logger.error(fields, text),
    };
    for (const target of [logger, wrapper]) {
      new ComponentLogger('raft', target).error({ error: new Error('refused') }, 'failed');
    }
    expect(lines).toEqual(Array(2).fill('[ERROR] raft: failed: error=refused\n'));
  },
);

it("uses the node's logger only if it was not given its own", () => {
  const own = recordingLogger();
  const nodes = recordingLogger();
  const withOwn = new ComponentLogger('raft-net', own.logger);
  const without = new ComponentLogger('raft-net', undefined);
  for (const part of [withOwn, without]) {
    part.useLogger(nodes.logger);
    part.info({}, 'm');
  }
  expect([own.kept.length, nodes.kept.length]).toEqual([1, 1]);
});

it("falls back to stderr if the user's logger throws", () => {
  const write = vi.spyOn(standardError(), 'write').mockReturnValue(undefined);
  const throwing = {
    ...silentLogger,
    error() {
      throw new Error('the file is closed');
    },
  };
  new ComponentLogger('raft', throwing).error({ peer: 'b' }, 'failed');
  expect(write.mock.lastCall?.[0]).toMatch(
    /\[ERROR\] raft: failed: peer=b logger-error="Error: the file is closed"\n$/,
  );
  write.mockRestore();
});

it('truncates strings and strips control characters, except in stack traces', () => {
  const { logger, kept } = recordingLogger();
  const text = `a\nb\x1b\u202e${'c'.repeat(5000)}`;
  const error = new Error(text);
  new ComponentLogger('raft', logger).error({ from: text, error, stack: text }, text);
  const short = `a b${'c'.repeat(995)}...`;
  expect(kept).toEqual([[{ from: short, error: short, stack: text, err: error }, short]]);
});

it('passes the original error through a node logger that wraps another', () => {
  const { logger, kept } = recordingLogger();
  const error = new Error(`\x1b${'a'.repeat(5000)}`);
  const inner = new ComponentLogger('replica', logger);
  newNodeLogger(inner, { monotonicMs: () => 0 }).error({ error }, 'failed');
  expect(kept[0]?.[0]['err']).toBe(error);
});

it("does not duplicate the keys that the caller's pino logger has bound", () => {
  const lines: string[] = [];
  const options = { name: 'shop', base: {}, timestamp: false };
  const logger = pino(options, { write: (line) => void lines.push(line) }).child({ id: 'pod' });
  new ComponentLogger('snapshot', named(logger, 'snapshot')).info({ id: '2-7', name: 'a' }, 'm');
  expect(lines).toEqual([
    '{"level":30,"name":"shop","id":"pod","module":"snapshot","raft-id":"2-7","raft-name":"a","msg":"m"}\n',
  ]);
});

it('rate-limits by message text once too many subjects are tracked', () => {
  const error = vi.fn();
  const log = new RateLimitedLogger({ ...silentLogger, error });
  for (let i = 0; i < 1000; i += 1) log.error(`s${i}`, 0, {}, 'text');
  log.error('s0', 0, {}, 'text');
  expect(error).toHaveBeenCalledTimes(101);
  log.error('new', 0, {}, 'other text');
  log.error('s1000', 60_000, {}, 'text');
  for (const subject of ['a', 'b']) log.error(subject, 120_000, {}, 'text');
  expect(error.mock.calls.slice(101)).toEqual([
    [{}, 'other text'],
    [{ suppressed: 899 }, 'text'],
    [{}, 'text'],
    [{}, 'text'],
  ]);
});

it('reports the number of suppressed lines after a minute', () => {
  const warn = vi.fn();
  const log = new RateLimitedLogger({ ...silentLogger, warn }, 2);
  for (const ms of [0, 1, 2, 3, 59_999, 60_000, 120_000])
    log.write('warn', 's', ms, { ms }, 'text');
  expect(warn.mock.calls.map(([fields]) => fields)).toEqual([
    { ms: 0 },
    { ms: 1 },
    { ms: 60_000, suppressed: 3 },
    { ms: 120_000 },
  ]);
});

it('rate-limits warnings by message and error code, and allows 20 info lines per minute', () => {
  const info = vi.fn();
  const warn = vi.fn();
  let nowMs = 0;
  const log = rateLimitLogs({ ...silentLogger, info, warn }, { monotonicMs: () => nowMs }, 1);
  for (; nowMs <= 60_000; nowMs += 60) {
    log.info({ node: nowMs }, 'member has failed');
    for (const code of ['A', 'B']) log.warn({ error: { code } }, 'packet has failed');
  }
  expect(info).toHaveBeenCalledTimes(21);
  expect(warn.mock.calls.map(([{ error, suppressed }]) => [error.code, suppressed])).toEqual([
    ['A', undefined],
    ['B', undefined],
    ['A', 999],
    ['B', 999],
  ]);
});
