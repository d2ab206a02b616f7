import { execFile } from 'node:child_process';
import { readFile, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { bundleProgram } from '../../dev/fixtures/bundled-program.ts';
import { needs } from '../../dev/fixtures/needs.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../dev/fixtures/real-world.ts';

/** Opens one kind of file, writes to it, and closes it. Appends each outcome to `output`. */
const program = await bundleProgram(`
  import { execFileSync } from 'node:child_process';
  import { appendFileSync } from 'node:fs';
  const [kind, path, option] = process.argv.slice(2);
  const report = (text) => appendFileSync(path + '/output', text);
  if (option === 'darwin') {
    await Promise.all([import('koffi'), import('lmdb')]); // They choose a binary by platform.
    Object.defineProperty(process, 'platform', { value: option });
  }
  const entry = (index) =>
    ({ index, term: 1, type: 0, data: null, extensions: null, appendedAt: new Date(0) });
  const openers = {
    async lmdb() {
      const store = await (await import('./store/lmdb/index.ts')).newLMDBStore({ path });
      return [store, (index) => store.storeLog(entry(index)), () => store.lastIndex()];
    },
    async wal() {
      const store = await (await import('./store/wal/index.ts')).newWALStore({ path });
      // With an open segment, closing commits to LMDB once more.
      await store.storeLog(entry(store.lastIndex() + 1));
      const key = Buffer.from('CurrentTerm');
      return [store, (term) => store.setUint64(key, term), () => store.getUint64(key)];
    },
    async map() {
      const { openLMDBFile, writeError } = await import('./store/internal.ts');
      const file = await openLMDBFile(path + '/data.mdb');
      const write = (count) => file.batch(() => file.put('key', Buffer.of(count)));
      const fail = async (thrown) => Promise.reject(await writeError(thrown, path, 1));
      return [file, (count) => write(count).catch(fail), () => file.get('key')[0]];
    },
  };
  const [store, write, read] = await openers[kind]();
  if (option === 'reopen') {
    const found = read();
    await write(found + 1);
    console.log(found, read());
    await store.close();
    process.exit();
  }
  // Takes the pool thread's call count past the main thread's, so that a fault hits only one.
  for (let count = 1; count <= 6; count += 1) await write(count);
  report('opened;');
  if (option === 'child') execFileSync('ls', ['-l', '/proc/self/fd/'], { stdio: 'inherit' });
  for (const count of [7, 8, 9])
    report(await write(count).then(() => 'written;', (error) => error.code + ';'));
  await store.close();
  report('closed');
`);

const TRACED = 'trace=write,writev,pwrite64,fsync,fdatasync';
// strace counts calls per thread.
const env = { ...process.env, UV_THREADPOOL_SIZE: '1' };

/** `timeout` kills the whole process group, so a hung program does not outlive strace. */
async function run(...command: string[]): Promise<string> {
  const args = ['--signal=KILL', String(GENEROUS_MS / 1000), ...command];
  return (await promisify(execFile)('timeout', args, { env })).stdout;
}

describe.each(['lmdb', 'wal', 'map'])('the LMDB file of the %s store', (kind) => {
  /** Returns the program's output, and its calls on that file and on the database. */
  async function trace(flags: string[], option = '') {
    const path = await realpath(await temporaryDirectory(onTestFinished));
    const [log, output] = [join(path, 'trace'), join(path, 'output')];
    const filter = ['-e', TRACED, '-P', join(path, 'data.mdb'), '-P', output];
    const command = [process.execPath, program, kind, path, option];
    await run('strace', '-fy', '--seccomp-bpf', '-o', log, ...filter, ...flags, ...command);
    return { path, output: await readFile(output, 'utf8'), calls: await readFile(log, 'utf8') };
  }

  it('is not inherited by a child process', async (test) => {
    needs(test, '/proc');
    const path = await temporaryDirectory(onTestFinished);
    const output = await run(process.execPath, program, kind, path, 'child');
    expect(output).toMatch(/ 2 -> /);
    expect(output).not.toContain(path);
  });

  it.for([
    { platform: 'darwin', last: 'fdatasync' },
    // Linux flushes the drive's cache as part of the meta page's O_DSYNC write.
    { platform: 'linux', last: 'pwrite64' },
  ])('ends each commit with $last on $platform', async ({ platform, last }, test) => {
    needs(test, 'strace');
    const { calls } = await trace([], platform);
    const commits = calls.split('"opened;"')[1]?.split('"written;"').slice(0, -1);
    const lastCall = (text: string) => text.match(/\w+(?=\(\d+<[^>]*data\.mdb>)/g)?.at(-1);
    expect(commits?.map(lastCall)).toEqual([last, last, last]);
  });

  it.for([
    { step: 'meta page', error: 'EIO', call: 'pwrite64' },
    { step: 'meta page', error: 'EPERM', call: 'pwrite64' },
    { step: 'data flush', error: 'ENOENT', call: 'fdatasync' },
    { step: 'final flush', error: 'EIO', call: 'fdatasync', platform: 'darwin' },
  ])(
    'fails, closes and reopens after $error in the $step',
    async ({ error, call, platform }, test) => {
      needs(test, 'strace');
      // Find the first write's last call of this kind in a healthy run, then make that call fail.
      const before = (await trace([], platform)).calls.split('"written;"')[0] ?? '';
      const threads: string[] = before.match(new RegExp(`^\\d+(?= +${call}\\()`, 'gm')) ?? [];
      const when = threads.filter((thread) => thread === threads.at(-1)).length;
      const inject = ['-e', `inject=${call}:error=${error}:when=${when}`];
      const { path, output } = await trace(inject, platform);
      expect(output).toMatch(/^opened;ERR_STORE_WRITE;(ERR_STORE_(WRITE|FAILED);){2}closed$/);
      // Six writes were acknowledged. The seventh has committed if only its final flush failed.
      const kept = platform === 'darwin' ? 7 : 6;
      for (const found of [kept, kept + 1]) {
        const reopened = await run(process.execPath, program, kind, path, 'reopen');
        expect(reopened).toBe(`${found} ${found + 1}\n`);
      }
    },
  );
});
