import { mkdir, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { GENEROUS_MS, temporaryDirectory } from '../../../dev/fixtures/real-world.ts';
import { type Config, defaultConfig, newRaft, type Raft } from '../../../index.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newInmemStore } from '../../../store/index.ts';
import { MockFSM } from '../../../testing/kit/mock-fsm.ts';
import { newTCPTransport } from '../../../transport/index.ts';

let directory: string;
let node: Raft | undefined;
beforeEach(async () => {
  directory = await temporaryDirectory(onTestFinished);
});
afterEach(async () => {
  await node?.shutdown();
});

/** Starts a node with default components, then triggers a snapshot error and a transport error. */
async function triggerComponentErrors(config: Partial<Config>): Promise<void> {
  const transport = await newTCPTransport('127.0.0.1:0', null, 3, GENEROUS_MS);
  const snapshots = await newFileSnapshotStore(directory, 1);
  const store = newInmemStore();
  // After its heartbeat timeout, the node would warn that it knows no servers.
  const timeouts = { heartbeatTimeout: GENEROUS_MS, electionTimeout: GENEROUS_MS };
  const conf = { ...defaultConfig(), ...timeouts, localID: 'a', ...config };
  node = await newRaft(conf, new MockFSM(), store, store, snapshots, transport);
  await mkdir(join(directory, 'snapshots/1-1-1'));
  await writeFile(join(directory, 'snapshots/1-1-1/meta.json'), '{');
  await snapshots.list();
  const socket = connect(Number(transport.localAddr().split(':')[1]), '127.0.0.1');
  socket.on('error', () => {}).end('GET / HTTP/1.1\r\n\r\n');
  await new Promise((closed) => socket.on('close', closed).resume());
}

it('sends all components’ logs, with error details, to a custom logger', async () => {
  const lines: string[] = [];
  const logger = pino({ level: 'warn', base: null }, { write: (line) => void lines.push(line) });
  await triggerComponentErrors({ logger });
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    {
      name: 'snapshot',
      'raft-name': '1-1-1',
      error: expect.stringContaining('malformed meta.json'),
      msg: 'failed to read metadata',
    },
    { name: 'raft-net', error: 'unknown rpc type 71', msg: 'failed to decode incoming command' },
  ]);
});

it('applies logLevel and logOutput to all components', async () => {
  const lines: string[] = [];
  await triggerComponentErrors({
    logLevel: 'ERROR',
    logOutput: { write: (line) => lines.push(line) },
  });
  expect(lines.map((line) => line.slice(25))).toEqual([
    '[ERROR] raft-net: failed to decode incoming command: error="unknown rpc type 71"\n',
  ]);
});
