import { spawnSync } from 'node:child_process';
import { type ChildLoggerOptions, pino } from 'pino';
import { describe, expect, it } from 'vitest';
import { bundleProgram } from '../dev/fixtures/bundled-program.ts';
import { needs } from '../dev/fixtures/needs.ts';
import { isLoggerLike, type LogLevel, named, silentLogger } from '../internal/log/logger.ts';
import { Timestamp } from '../internal/time/timestamp.ts';
import { type LoggerOptions, newLogger } from './logger.ts';

const clock = { wallTime: () => new Timestamp(1_795_214_119, 22e6) };

function capturingLogger(options: LoggerOptions = {}) {
  const lines: string[] = [];
  const output = { write: (line: string) => lines.push(line) };
  return { lines, logger: newLogger({ name: 'raft', clock, output, ...options }) };
}

it('writes an hclog line with a timestamp from its clock', () => {
  const { lines, logger } = capturingLogger();
  logger.info(
    { follower: 'Node at 127.0.0.1:7001 [Follower]', 'leader-address': '', 'leader-id': '' },
    'entering follower state',
  );
  expect(lines).toEqual([
    '2026-11-20T22:35:19.022Z [INFO]  raft: entering follower state: ' +
      'follower="Node at 127.0.0.1:7001 [Follower]" leader-address= leader-id=\n',
  ]);
});

it.each([
  ['TRACE', 5],
  ['DEBUG', 4],
  ['INFO', 3],
  ['WARN', 2],
  ['ERROR', 1],
  ['OFF', 0],
] as [LogLevel, number][])(
  'filters by level: %s writes %i of the five levels',
  (level, written) => {
    const { lines, logger } = capturingLogger({ level });
    logger.trace({}, 'm');
    logger.debug({}, 'm');
    logger.info({}, 'm');
    logger.warn({}, 'm');
    logger.error({}, 'm');
    const all = ['[TRACE]', '[DEBUG]', '[INFO] ', '[WARN] ', '[ERROR]'];
    expect(lines.map((line) => line.slice(25, 32))).toEqual(all.slice(5 - written));
  },
);

it('preserves fields called name, level, time and msg', () => {
  const { lines, logger } = capturingLogger();
  logger.warn({ name: '1-2-3.tmp', level: 9, time: 1, msg: 'x' }, 'found temporary snapshot');
  expect(lines[0]).toBe(
    '2026-11-20T22:35:19.022Z [WARN]  raft: found temporary snapshot: ' +
      'name=1-2-3.tmp level=9 time=1 msg=x\n',
  );
});

it('names child loggers and keeps their bindings', () => {
  const { lines, logger } = capturingLogger();
  named(logger, 'raft-net').info({}, 'accepted connection');
  named(logger.child({ node: 'a' }), 'snapshot').info({ path: '/x' }, 'reaping snapshot');
  expect(lines).toEqual([
    '2026-11-20T22:35:19.022Z [INFO]  raft-net: accepted connection\n',
    '2026-11-20T22:35:19.022Z [INFO]  snapshot: reaping snapshot: node=a path=/x\n',
  ]);
});

it('accepts pino’s call forms: a message, an error, or a format string', () => {
  const { lines, logger } = capturingLogger();
  logger.info('alone');
  logger.error(new Error('broken'));
  logger.info('%d of %d', 1, 2);
  expect(lines.map((line) => line.slice(25))).toEqual([
    '[INFO]  raft: alone\n',
    '[ERROR] raft: broken: err=broken\n',
    '[INFO]  raft: 1 of 2\n',
  ]);
});

const secrets = {
  password: 'SECRET',
  user: { id: 1, token: 'SECRET' },
  error: new Error('SECRET'),
};

describe.each(['newLogger', 'child'])('options passed to %s', (target) => {
  it.each<[Pick<ChildLoggerOptions, 'redact' | 'serializers'>, string]>([
    [
      { redact: ['password', '*.token', 'error.message'] },
      'password=[Redacted] user="{\\"id\\":1,\\"token\\":\\"[Redacted]\\"}" error=[Redacted]',
    ],
    [{ redact: { paths: ['password', 'user', 'error'], remove: true } }, ''],
    [
      {
        serializers: { password: () => undefined, user: ({ id }) => id, error: ({ name }) => name },
      },
      'user=1 error=Error',
    ],
  ])('hide secrets: %j', (options, expected) => {
    for (const json of [false, true]) {
      const { lines, logger } = capturingLogger({ json, ...(target === 'newLogger' && options) });
      const child = logger.child({}, target === 'child' ? options : {});
      child.info(secrets, 'login');
      child.child(secrets).info('login');
      expect(lines).toHaveLength(2);
      expect(lines.join('')).not.toContain('SECRET');
      if (!json) expect(lines[0]?.replace(/.*login:? ?/, '')).toBe(`${expected}\n`);
    }
  });
});

it('applies base, mixin and msgPrefix', () => {
  const options = { base: { pid: 7 }, mixin: () => ({ trace: 'abc' }), msgPrefix: '[a] ' };
  const { lines, logger } = capturingLogger({ ...options, level: 'debug' });
  logger.debug({ term: 2 }, 'm');
  expect(lines[0]?.slice(25)).toBe('[DEBUG] raft: [a] m: pid=7 trace=abc term=2\n');
});

it.each<object>([
  { level: 'loud' },
  { redact: 'password' },
  { serializers: { user: 1 } },
  { mixin: {} },
  { transport: {} },
])('rejects %j', (options) => {
  expect(() => newLogger(options)).toThrow(
    expect.objectContaining({ code: 'ERR_INVALID_ARGUMENT' }),
  );
});

it('writes JSON when json is set', () => {
  const { lines, logger } = capturingLogger({ json: true });
  logger.info({ 'percent-complete': '100.00%' }, 'snapshot restore progress');
  expect(JSON.parse(lines[0] ?? '')).toEqual({
    '@level': 'info',
    '@message': 'snapshot restore progress',
    '@module': 'raft',
    '@timestamp': '2026-11-20T22:35:19.022000Z',
    'percent-complete': '100.00%',
  });
});

it('recognizes a logger by its methods', () => {
  expect(isLoggerLike(pino({ level: 'silent' }))).toBe(true);
  expect(isLoggerLike(silentLogger)).toBe(true);
  expect(isLoggerLike({ write() {} })).toBe(false);
  expect(isLoggerLike({ ...silentLogger, error: 1 })).toBe(false);
  expect(isLoggerLike(null)).toBe(false);
  expect(isLoggerLike('info')).toBe(false);
});

it('names a pino logger through child() and returns other loggers unchanged', () => {
  const lines: string[] = [];
  const plain = pino({ base: null, timestamp: false }, { write: (line) => void lines.push(line) });
  named(plain, 'raft-net').info({ n: 1 }, 'm');
  expect(lines).toEqual(['{"level":30,"name":"raft-net","n":1,"msg":"m"}\n']);
  expect(named(silentLogger, 'raft-net')).toBe(silentLogger);
});

it('writes to stderr synchronously, so a line survives SIGKILL', async (context) => {
  needs(context, 'Unix');
  const program = await bundleProgram(`import { newLogger } from './observer/logger.ts';
    newLogger({ name: 'raft' }).info({}, 'last words');
    process.kill(process.pid, 'SIGKILL');`);
  const child = spawnSync(process.execPath, [program], { encoding: 'utf8' });
  expect(child.signal).toBe('SIGKILL');
  expect(child.stderr).toContain('[INFO]  raft: last words\n');
});
