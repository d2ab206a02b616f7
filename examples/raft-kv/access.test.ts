import { expect, it } from 'vitest';
import { refuseOpenPorts } from './access.ts';
import { type Options, parseOptions } from './options.ts';

const TLS = { tls: { ca: '', cert: '', key: '' } };
const TOKEN = { token: '0123456789abcdef' };

function parse(flags: string, env = {}) {
  const raft = /--raft=(\S+)/.exec(flags)?.[1] ?? '127.0.0.1:7001';
  return parseOptions(['--data=data', `--join=${raft},b:7001`, ...flags.split(' ')], env);
}

it.each<[string, Partial<Options>, string[]]>([
  ['--name=a', {}, []],
  ['--raft=localhost:7001 --http=[::1]:8001', {}, []],
  ['--raft=127.8.0.1:7001 --http=[::ffff:127.0.0.1]:8001', {}, []],
  ['--raft=10.0.0.1:7001 --http=kv:8001 --bind=127.0.0.1', {}, []],
  ['--raft=10.0.0.1:7001', TOKEN, ['Raft']],
  ['--raft=10.0.0.1:7001', TLS, []],
  ['--http=[fd00::1]:8001', TLS, ['HTTP']],
  ['--http=10.0.0.1:8001', TOKEN, []],
  ['--bind=0.0.0.0', {}, ['Raft', 'HTTP']],
  ['--bind=[::]', {}, ['Raft', 'HTTP']],
  ['--bind=', {}, ['Raft', 'HTTP']],
  ['--bind=0.0.0.0', { ...TLS, ...TOKEN }, []],
  ['--bind=0.0.0.0 --insecure', {}, []],
])('finds the open ports of %s (%#)', async (flags, protection, ports) => {
  const refusal = await refuseOpenPorts({ ...parse(flags), ...protection }).then(() => '', String);
  expect(refusal.match(/\w+(?= port on)/g) ?? []).toEqual(ports);
  expect(refusal === '').toBe(ports.length === 0);
});

it('reads a token from a file, and keeps it with --insecure', () => {
  expect(parse('--insecure', { RAFT_KV_TOKEN: `\ufeff${TOKEN.token}\r\n` })).toMatchObject(TOKEN);
});
