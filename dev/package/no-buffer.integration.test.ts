import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../root.ts';

it('loads quorate/typed in a process that has no global Buffer', () => {
  const input = `
    delete globalThis.Buffer;
    const { typedFSM } = await import('quorate/typed');
    const fsm = typedFSM({ apply: (text) => text.length, snapshot: () => [], restore() {} });
    console.log(fsm.apply({ index: 1, term: 1, type: 0, data: fsm.encode('x'.repeat(500)) }));`;
  const options = { cwd: ROOT, input, encoding: 'utf8', env: { NO_COLOR: '1' } } as const;
  expect(execFileSync(process.execPath, ['--input-type=module'], options)).toBe('500\n');
});
