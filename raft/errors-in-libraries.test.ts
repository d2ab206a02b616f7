import { inspect } from 'node:util';
import Fastify from 'fastify';
import { pino } from 'pino';
import { describe, expect, it } from 'vitest';
import { GossipError } from '../browser.ts';
import * as quorate from '../index.ts';
import { rejectedFuture } from './future.ts';

const { ChannelClosedError, RaftError } = quorate;

/** Every exported error constant, and an instance of every exported error class. */
const errors: [string, Error][] = [
  ...Object.entries<unknown>(quorate).filter(
    (named): named is [string, Error] => named[1] instanceof Error,
  ),
  ...Object.entries(quorate.errors).map(([name, Class]): [string, Error] => [name, new Class()]),
  ['RaftError', new RaftError('ERR_STORE_WRITE', 'the disk is full')],
  ['GossipError', new GossipError('ERR_GOSSIP_CONFIG', 'the name is empty')],
  ['ChannelClosedError', new ChannelClosedError()],
];

/** A destination for pino that keeps the parsed lines. */
function newLogStream() {
  const lines: unknown[] = [];
  return { lines, write: (line: string) => void lines.push(JSON.parse(line)) };
}

it('covers the sentinel errors', () => {
  expect(errors).toContainEqual(['ErrLogNotFound', quorate.ErrLogNotFound]);
});

describe.each(errors)('%s', (_, error) => {
  const { message } = error;
  const code: unknown = Reflect.get(error, 'code');
  const stack = expect.stringContaining(message);

  it('is logged by pino, alone and as a cause', () => {
    const stream = newLogStream();
    const logger = pino({}, stream);
    logger.error({ err: error }, 'write failed');
    logger.error(error);
    logger.error(new Error('write failed', { cause: error }));
    expect(stream.lines).toMatchObject([
      { msg: 'write failed', err: { message, code, stack } },
      { msg: message, err: { message, code, stack } },
      { err: { message: `write failed: ${message}`, stack } },
    ]);
  });

  it('is logged and reported by Fastify', async () => {
    const stream = newLogStream();
    const app = Fastify({ logger: { level: 'error', stream } });
    app.post('/', async () => await rejectedFuture(error));
    const response = await app.inject({ method: 'POST', url: '/' });
    await app.close();
    expect(response.json()).toMatchObject({ statusCode: 500, code, message });
    expect(stream.lines).toMatchObject([{ err: { message, code } }]);
  });

  it('shows its message and code in util.inspect', () => {
    expect(inspect(error)).toContain(message);
    expect(inspect(error)).toContain(`code: '${code}'`);
  });

  it('has the string fields that OpenTelemetry’s recordException reads', () => {
    const text = expect.stringMatching(/\w/);
    expect([code, error.name, message, error.stack]).toEqual([text, text, text, stack]);
  });

  it('keeps its message and stack in structuredClone', () => {
    expect(structuredClone(error)).toMatchObject({ message, stack });
  });

  it('lets test runners and source map tools rewrite its stack', () => {
    const original = error.stack;
    try {
      error.stack = 'rewritten';
      expect(error.stack).toBe('rewritten');
      Error.captureStackTrace(error);
      expect(error.stack).toContain('errors-in-libraries.test.ts');
    } finally {
      Object.assign(error, { stack: original });
    }
  });

  it('matches assertions by message and code', async () => {
    const future = rejectedFuture(error);
    await expect(future).rejects.toThrow(message);
    await expect(future).rejects.toMatchObject({ code });
    await expect(future).rejects.not.toEqual(new RaftError('ERR_REMOTE', 'another error'));
  });
});
