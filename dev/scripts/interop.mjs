// Builds the Go programs and runs the mixed-cluster tests. If Go is missing, the tests are skipped
// locally and fail in CI. `--build-only` skips the tests; other arguments are passed to Vitest.
import { spawnSync } from 'node:child_process';
import { createRequire } from 'node:module';
import path from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';

const root = path.resolve(fileURLToPath(import.meta.url), '../../..');
/** The modules in dev/interop/go. Each one's main.go says what it is for. */
const PROGRAMS = ['peer', 'gossip', 'porcupine', 'stores', 'compare', 'codec', 'leases'];

/** Runs a command, and exits with its status if it fails. */
function run(command, args, options = {}) {
  const { status, error } = spawnSync(command, args, { cwd: root, stdio: 'inherit', ...options });
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 1);
}

function buildGoPrograms() {
  const build = (module, ...args) =>
    run('go', ['build', '-trimpath', ...args], { cwd: path.join(root, 'dev/interop/go', module) });
  for (const name of PROGRAMS) build(name, '-o', `../bin/${name}`, '.');
  // Also build the peer against the last release without pre-vote.
  build('peer', '-modfile=before17.mod', '-tags=before17', '-o', '../bin/peer-before17', '.');
  // And against v1.8.0, with the latest compatible store versions.
  build('peer', '-modfile=v18.mod', '-o', '../bin/peer-v18', '.');
  build('gossip', '-o', '../bin/serf', 'github.com/hashicorp/serf/cmd/serf');
}

/** Resolves the Vitest CLI, which is listed in `bin` but not in `exports`. */
function vitestCommand() {
  const require = createRequire(import.meta.url);
  const manifest = require.resolve('vitest/package.json');
  return path.join(path.dirname(manifest), require(manifest).bin.vitest);
}

const args = process.argv.slice(2);
// Go's default install location is not always on PATH.
process.env.PATH += `${path.delimiter}/usr/local/go/bin`;
if (spawnSync('go', ['version']).status === 0) buildGoPrograms();
else {
  console.log('Go is not installed; skipping the Go build.');
  if (process.env.CI === 'true') process.exit(1);
}
if (!args.includes('--build-only')) {
  const config = ['--config', 'dev/interop/vitest.config.ts'];
  run(process.execPath, [vitestCommand(), 'run', ...config, ...args]);
}
