// Runs the shell functions of the Kubernetes page without a cluster. See also dev/kubernetes/.
import { spawnSync } from 'node:child_process';
import process from 'node:process';
import { describe, expect, it } from 'vitest';
import { needs } from '../fixtures/needs.ts';
import { ROOT } from '../root.ts';

const WITHOUT_SETTINGS = { bash: ['--norc', '--noediting'], zsh: ['-f', '+Z', '+m'] };

/** Runs `commands` in an interactive shell that has loaded the functions. */
function run(commands: string, shell: keyof typeof WITHOUT_SETTINGS = 'bash') {
  return spawnSync(shell, [...WITHOUT_SETTINGS[shell], '-i'], {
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

  it.for(['bash', 'zsh'] as const)(
    'passes each flag and each pod on its own in %s',
    (shell, context) => {
      needs(context, shell);
      const { stdout } = run(
        `kubectl() { printf '<%s>' "$@"; }
      status
      kubectl() { [ "$1" = get ] && printf 'pvc/data-kv-%s\\n' 0 1 2 || printf '<%s>' "$7"; }
      SURVIVOR=kv-0 reachable`,
        shell,
      );
      expect(stdout).toContain('<status><127.0.0.1:7400><--tls-ca></tls/raft-ca.pem><--tls-cert>');
      expect(stdout).toContain('<server.raft.internal><kv-1.kv-peers><kv-2.kv-peers>');
    },
  );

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
