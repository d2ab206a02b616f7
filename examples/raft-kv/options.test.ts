import { expect, it } from 'vitest';
import { parseOptions } from './options.ts';

const CLEAN = {
  raft: 'a:7001',
  http: 'a:8001',
  bind: '0.0.0.0',
  join: 'a:7001,b:7001,[::1]:7001',
  'allow-host': 'kv,kv.example',
  'trailing-logs': '100',
};

function parse(retype: (value: string) => string) {
  const flags = Object.entries(CLEAN).map(([name, value]) => `--${name}=${retype(value)}`);
  return parseOptions(['--data=data', ...flags]);
}

it.each<[string, (value: string) => string]>([
  ['no extra characters', (value) => value],
  ['a final line break', (value) => `${value}\n`],
  ['a byte order mark and CRLF', (value) => `\ufeff${value}\r\n`],
  ['spaces after commas', (value) => value.replaceAll(',', ', ')],
  ['one item per line', (value) => value.replaceAll(',', '\n')],
  ['a final comma', (value) => (value.includes(',') ? `${value},` : value)],
])('reads values with %s', (_, retype) => {
  expect(parse(retype)).toMatchObject({
    raftAddress: 'a:7001',
    httpAddress: 'a:8001',
    bindHost: '0.0.0.0',
    seeds: ['a:7001', 'b:7001', '[::1]:7001'],
    allowedHosts: ['kv', 'kv.example'],
    trailingLogs: 100,
  });
});
