/**
 * A replica that can be broken, started with its name, the first port and a directory. It reads its
 * {@link Settings} from NAME.json there. POST adds the first line of the body as a key, and GET
 * gives all keys, one in each line.
 */
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { startReplica } from '../../../replica/index.ts';
import type { Settings } from './replica-settings.ts';

const SLOW_APPLY_MS = 300;

const [id = '', firstPort = '', directory = ''] = process.argv.slice(2);
const port = Number(firstPort);
const file = await readFile(join(directory, `${id}.json`), 'utf8').catch(() => '{}');
const { bug, tls }: Settings = JSON.parse(file);

const values = new Map<string, number>();
const machine = {
  async apply(command: string): Promise<void> {
    const [key = ''] = command.split('\n', 1);
    if (bug === 'slow') await sleep(SLOW_APPLY_MS);
    if (bug === 'throws' && key === 'poison') throw new TypeError('the order has no customer');
    values.set(key, bug === 'clock' && key === 'stamp' ? Date.now() : key.length);
  },
  snapshot: () => [...values],
  async restore(items: AsyncIterable<[string, number]>): Promise<void> {
    values.clear();
    for await (const [key, value] of items) values.set(key, value);
  },
};

const peers = { a: `127.0.0.1:${port}`, b: `127.0.0.1:${port + 1}`, c: `127.0.0.1:${port + 2}` };
const replica = await startReplica({
  id,
  peers,
  data: join(directory, id),
  machine,
  // The drills break a follower, so they must know who leads.
  priority: id === 'a' ? 1 : 0,
  ...(tls && { tls }),
});

const server = createServer(async (request, response) => {
  try {
    if (request.method === 'POST') await replica.apply(await text(request));
    else await replica.sync();
    response.end(request.method === 'POST' ? 'ok' : [...values.keys()].join('\n'));
  } catch (error) {
    response.writeHead(503).end(String(error));
  }
});
server.listen(port + 1000 + Object.keys(peers).indexOf(id), '127.0.0.1');
process.once('SIGTERM', () => replica.close());
process.exit((await replica.stopped) === null ? 0 : 1);
