import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../../../dev/root.ts';

it.each(['newRaft', 'recoverCluster', 'startReplica'])(
  'refuses an old Node.js first: %s',
  (name) => {
    const input = `
    const api = { ...(await import('quorate')), ...(await import('quorate/replica')) };
    Object.defineProperty(process.versions, 'node', { value: '26.12.0' });
    await api.${name}().catch(({ code, message }) => console.log(code, message));`;
    const options = { cwd: ROOT, input, encoding: 'utf8' } as const;
    expect(execFileSync(process.execPath, ['--input-type=module'], options)).toMatch(
      /^ERR_UNSUPPORTED_PLATFORM .*26\.12\.1 or later.*Node\.js 26\.12\.0/,
    );
  },
);
