import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import process from 'node:process';
import { PassThrough } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { withEscapes } from '../../../dev/documentation/terminal-svg.ts';
import { quorate } from '../../../dev/fixtures/admin/admin-cluster.ts';
import { freeAddress } from '../../../dev/processes/cluster/ports.ts';
import { processTerminal, sanitizeTerminal } from './terminal.ts';

const CTRL_D = '\u0004';

function fakeTTY(name: 'stdin' | 'stderr'): PassThrough {
  const original = Object.getOwnPropertyDescriptor(process, name) ?? {};
  const value = Object.assign(new PassThrough(), { isTTY: true, setRawMode: () => {} });
  Object.defineProperty(process, name, { value, configurable: true });
  onTestFinished(() => void Object.defineProperty(process, name, original));
  return value;
}

it.each([
  ['confirm', 'y', true],
  ['confirm', CTRL_D, false],
  ['confirm', null, false],
  ['ask', 'b\r', 'b'],
  ['ask', CTRL_D, ''],
  ['ask', null, ''],
] as const)('settles %s after the input %j', async (method, typed, expected) => {
  const input = fakeTTY('stdin');
  fakeTTY('stderr').resume();
  const answer = processTerminal[method]('Continue?');
  if (typed === null) input.end();
  else input.write(typed);
  expect(await answer).toBe(expected);
});

const EVIL = '\u001B[2J\u001B]52;c;aGk=\u0007\u009B\r\ndo: give up';

it('strips all escape codes except its own colors', () => {
  const lines: string[] = [];
  const print = (line: string): void => void lines.push(line);
  const terminal = sanitizeTerminal({ ...processTerminal, print, style: withEscapes });
  terminal.print(`${terminal.style('bold', terminal.style('red', 'a\u001B[8m'))}\n\u001B[31mb`);
  expect(lines).toEqual(['\u001B[1m\u001B[31ma[8m\u001B[39m\u001B[22m\n[31mb']);
});

/** Responds to every frame with an error. */
function rejectAll(socket: Socket): void {
  const texts = ['code', 'ERR_REMOTE', 'message', EVIL].map((text) => Buffer.from(text));
  const strings = texts.flatMap((text) => [Buffer.of(0xd9, text.length), text]);
  const body = Buffer.concat([Buffer.of(0x82), ...strings]);
  let rest = Buffer.alloc(0);
  let start = 2; // after the header and the version
  socket.on('error', () => {});
  socket.on('data', (chunk: Buffer) => {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= start + 9 && rest.length >= start + 4 + rest.readUInt32BE(start)) {
      const head = Buffer.alloc(9, 255);
      head.writeUInt32BE(5 + body.length);
      rest.copy(head, 4, start + 4, start + 8);
      socket.write(Buffer.concat([head, body]));
      rest = rest.subarray(start + 4 + rest.readUInt32BE(start));
      start = 0;
    }
  });
}

it.each(['status', 'locks', 'log', 'backup -', 'compare', 'transfer', 'snapshot'])(
  'prevents a server error from injecting escape codes or advice into %s output',
  async (line) => {
    const address = await freeAddress();
    const [host, port] = address.split(':');
    const server = createServer(rejectAll).listen(Number(port), host);
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const { out, err } = await quorate(...line.split(' ').toSpliced(1, 0, address));
    expect(out + err).toContain('[2J');
    expect(out + err).not.toMatch(/[^\P{Cc}\n]|^do: give up/mu);
  },
);
