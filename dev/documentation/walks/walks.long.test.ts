import { execFile } from 'node:child_process';
import { rm } from 'node:fs/promises';
import process from 'node:process';
import { promisify } from 'node:util';
import { beforeAll, it } from 'vitest';
import { needs } from '../../fixtures/needs.ts';
import { buildFirst } from '../../processes/cluster/program.ts';
import { userDirectory } from '../../processes/cluster/user-directory.ts';
import { ROOT } from '../../root.ts';
import { TOURS } from './walks.ts';

/** When the first process of these namespaces ends, the system removes all that is in them. */
const UNSHARE = ['--net', '--mount', '--pid', '--mount-proc', '--kill-child'];
const HANG_LIMIT_MS = 600_000;

beforeAll(buildFirst);

it.concurrent.for(Object.entries(TOURS))(
  'the walks of docs/deploy.md lose no write in network namespaces: %s',
  async ([tour, walks], context) => {
    needs(context, 'network namespaces', 'curl', 'openssl');
    const directory = userDirectory();
    context.onTestFinished(() => rm(directory, { recursive: true, force: true }));
    const program = [process.execPath, 'dist/dev/documentation/walks/main.js', directory, ...walks];
    const options = { cwd: ROOT, timeout: HANG_LIMIT_MS, killSignal: 'SIGKILL' } as const;
    const run = promisify(execFile)('unshare', [...UNSHARE, ...program], options);
    run.child.stdout?.on('data', (line) => process.stdout.write(`${tour}: ${line}`));
    await run;
  },
);
