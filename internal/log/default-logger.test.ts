import { build } from 'esbuild';
import { pino } from 'pino';
import { expect, it } from 'vitest';
import { newDefaultLogger, newLineLogger } from './default-logger.ts';
import { type LogLevel, logLevels, named } from './logger.ts';

it('uses pino on Node.js', () => {
  expect(newDefaultLogger('raft')).toHaveProperty('version', pino.version);
});

it('keeps pino out of a browser bundle', async () => {
  const entryPoints = ['internal/log/default-logger.ts'];
  const { metafile } = await build({ entryPoints, bundle: true, write: false, metafile: true });
  expect(Object.keys(metafile.inputs).join()).not.toContain('node_modules');
});

it.each<LogLevel | Lowercase<LogLevel>>([...logLevels, 'off', 'warn'])(
  'writes the same lines as the minimal logger at level %s',
  (level) => {
    function linesOf(create: typeof newDefaultLogger): string[] {
      const lines: string[] = [];
      const output = { write: (line: string) => lines.push(line.replace(/^\S+/, '')) };
      const logger = named(create('raft', output, level), 'snapshot');
      for (const method of ['trace', 'debug', 'info', 'warn', 'error'] as const) {
        logger[method]({ name: 'a', time: 1n, msg: 'b', err: new Error('c') }, '100%% of %s');
        logger[method](
          { id: 2n ** 63n, name: 'a', error: new Error('b\nc'), at: new Date(0) },
          'm',
        );
        logger[method]({ key: Buffer.of(1, 2), list: ['a', 1], none: undefined, rate: 0 / 0 }, 'm');
      }
      return lines;
    }
    expect(linesOf(newDefaultLogger)).toEqual(linesOf(newLineLogger));
  },
);
