import net from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { needs } from '../../dev/fixtures/needs.ts';
import { listenOn } from './socket-address.ts';

it.for([
  ['[::1]:7400', '::'],
  ['kv-0.example:7400', '::'],
  ['10.0.0.1:7400', '0.0.0.0'],
] as const)(
  'binds 0.0.0.0 with the advertised address %s to %s',
  async ([advertise, address], context) => {
    needs(context, 'IPv6');
    const server = net.createServer();
    onTestFinished(() => void server.close());
    expect(await listenOn(server, '0.0.0.0:0', advertise)).toBe(advertise);
    expect(server.address()).toMatchObject({ address });
  },
);
