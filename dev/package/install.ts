/** Installs the package in the two ways that the README describes, and runs the README's program. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { codeBlocks } from '../documentation/code-blocks.ts';
import { checkPortingPath } from './porting-path.ts';
import { npmCommand } from './tarball.ts';
import { TSX_PACKAGE } from './worker-guide.ts';

const run = promisify(execFile);

/** Generous, because it only guards against hangs. */
const TIMEOUT_MS = 120_000;

/** Creates a project in `folder`, and returns the output of its `npm install`. */
async function install(folder: string, ...args: string[]): Promise<string> {
  const manifest = { name: 'consumer', version: '1.0.0', private: true, type: 'module' };
  await writeFile(join(folder, 'package.json'), JSON.stringify(manifest));
  const command = npmCommand('install', '--no-audit', '--no-fund', ...args, TSX_PACKAGE);
  return (await run(...command, { cwd: folder })).stdout;
}

/** Installs a tarball in `folder`. Rejects if npm runs one of the package's own scripts. */
export async function installTarball(folder: string, tarball: string): Promise<void> {
  const output = await install(folder, '--foreground-scripts', '--loglevel=notice', tarball);
  assert.doesNotMatch(output, /^> quorate@/m);
}

/** Runs the README's first program in `folder`, and compares its output with the README's. */
export async function checkReadmeProgram(folder: string): Promise<void> {
  const readme = await readFile(join(folder, 'node_modules/quorate/README.md'), 'utf8');
  const blocks = codeBlocks('README.md', readme);
  const at = blocks.findIndex(({ language }) => language === 'ts');
  const [program, output] = [blocks[at], blocks[at + 1]];
  assert.ok(program && output?.language === 'text', 'the README has no program with its output');
  await writeFile(join(folder, 'counter.mts'), program.text);
  const options = { cwd: folder, timeout: TIMEOUT_MS };
  const { stdout } = await run(process.execPath, ['counter.mts'], options);
  assert.equal(stdout, output.text);
}

/** Commits the working tree to a new repository, so that uncommitted changes are checked too. */
async function commitWorkingTree(repository: string): Promise<void> {
  await run('git', ['init', '--bare', repository]);
  const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgSign=false'];
  const options = [...settings.flatMap((one) => ['-c', one]), `--git-dir=${repository}`];
  await run('git', [...options, '--work-tree=.', 'add', '--all']);
  await run('git', [...options, '--work-tree=.', 'commit', '--quiet', '--message=test']);
}

/**
 * Installs from a Git URL without development dependencies, as a deployment does.
 *
 * @param files the files of the tarball, which the installed package must have too
 */
export async function checkGitInstall(files: readonly string[]): Promise<void> {
  await using root = await mkdtempDisposable(join(tmpdir(), 'quorate-git-'));
  const [repository, folder] = [join(root.path, 'quorate.git'), join(root.path, 'consumer')];
  await commitWorkingTree(repository);
  await mkdir(folder);
  const url = `git+${pathToFileURL(repository)}`;
  await install(folder, '--omit=dev', '--allow-git=root', '--prefer-offline', url);
  // The names of the chunks depend on the name of the directory that they were built in.
  const missing = files.filter(
    (file) => !file.includes('/chunks/') && !existsSync(join(folder, 'node_modules/quorate', file)),
  );
  assert.deepEqual(missing, []);
  await checkReadmeProgram(folder);
  // The page's commands need a POSIX shell.
  if (process.platform !== 'win32') await checkPortingPath(folder);
}
