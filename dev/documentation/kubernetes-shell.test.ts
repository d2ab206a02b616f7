// Runs the shell functions of the Kubernetes page without a cluster. See also dev/kubernetes/.
import { spawnSync } from 'node:child_process';
import process from 'node:process';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../root.ts';

/** Runs `commands` in an interactive shell that has loaded the functions. */
function run(commands: string) {
  return spawnSync('bash', ['--norc', '--noediting', '-i'], {
    input: `source examples/raft-kv/kubernetes.sh\n${commands}\n`,
    cwd: ROOT,
    env: { PATH: process.env['PATH'], HISTFILE: '', LC_ALL: 'C' },
    encoding: 'utf8',
  });
}

describe.skipIf(process.platform === 'win32')('raft-kv/kubernetes.sh', () => {
  it('defines its functions', () => {
    const { stdout, stderr } = run('compgen -A function');
    expect(stderr).not.toMatch(/unexpected|syntax error|not found/);
    expect(stdout.trim().replaceAll('\n', ' ')).toBe(
      'abandon healthy problems quorate reachable remove status',
    );
  });

  it.each([
    ['exists', 'echo pv/disk', 0, 'patch delete'],
    ['is gone', ':', 0, 'delete'],
    ['cannot be read', 'return 1', 0, ''],
    ['cannot be patched', 'echo pv/disk', 1, 'patch'],
  ])('deletes a claim only if no disk can be erased: the volume %s', (_, get, patch, calls) => {
    const { stdout } = run(`kubectl() {
      case "$1 $2" in
        'get pvc/'*) echo disk ;;
        'get pv/disk') ${get} ;;
        patch*) printf 'patch '; return ${patch} ;;
        *) printf '%s' "$1" ;;
      esac
    }
    abandon kv-1`);
    expect(stdout.trim()).toBe(calls);
  });
});
