import { Readable } from 'node:stream';
import { gunzipSync } from 'node:zlib';
import { unpackTar } from 'modern-tar';
import { beforeAll, describe, it } from 'vitest';
import { writeArchive } from '../../../addons/admin/archive/archive.ts';
import { FrameReader, PROTOCOL_HEADER } from '../../../addons/admin/protocol/frames.ts';
import { restoreStore } from '../../../addons/replica/backup/restore.ts';
import { decodeEntry } from '../../../addons/replica/commands/entry.ts';
import { replicatedMap } from '../../../addons/replica/map/replicated-map.ts';
import { initialTags } from '../../../addons/replica/membership/discovery.ts';
import { RequestKind } from '../../../addons/replica/peers/replica-protocol.ts';
import { concatBytes, utf8ToString } from '../../../internal/bytes.ts';
import { seededRandom } from '../../../internal/random.ts';
import type { DurableMachine } from '../../../raft/typed/durable-machine.ts';
import { STORE_FORMATS } from '../../../store/data-files.ts';
import { allBytes } from '../../../testing/kit/all-bytes.ts';
import { Kind } from '../../../transport/message/message.ts';
import { expectRecorded, formatBytes, formatShape, maskIDs } from './recorded.ts';
import { startTapped, TappedNetwork, TappedStore } from './tapped-replicas.ts';

const masked = (bytes: Uint8Array): string => formatBytes(maskIDs(bytes));
const kindOf = (command: Uint8Array): string => decodeEntry(command).kind;

/** Creates a stub durable state machine, so that its replica writes checkpoints. */
function newDatabase(): DurableMachine<number, null, number> {
  let position: string | null = null;
  return {
    version: 2,
    position: () => position,
    applyBatch(commands, next) {
      position = next;
      return commands.map(() => null);
    },
    sync() {},
    snapshot: () => [7],
    async stage(items) {
      for await (const _ of items);
    },
    swap(next) {
      position = next;
    },
  };
}

const newMachines = () => ({
  machine: replicatedMap<string | number, unknown>(),
  machines: { database: newDatabase() },
});

/** Applies every kind of command to a single, otherwise idle replica, for deterministic output. */
async function runSingleReplica() {
  const network = new TappedNetwork();
  // Short timeouts elect it before its first tick, regardless of jitter.
  const config = { heartbeatTimeout: 10, electionTimeout: 10, leaderLeaseTimeout: 10 };
  const options = { id: 'a', peers: { a: 'a' }, config, ...newMachines() };
  const { replica, store, backups } = await startTapped(network, options);
  await replica.init();
  await replica.apply({ set: ['key', { list: [1, 'two'] }] });
  await replica.apply({ set: [1.5, true], ttl: 60_000, expected: undefined });
  await replica.apply({ set: ['gone', 1] });
  await replica.apply({ delete: 'gone', expected: 1 });
  await replica.apply({
    checks: [
      { key: 'gone', revision: 0 },
      { key: 1.5, value: true },
    ],
    changes: [{ set: ['other', null], ttl: 60_000 }, { delete: 'gone' }],
  });
  await replica.once('job', () => {});
  const lock = await replica.lock('held', { ttl: 3000 });
  await replica.machines.database.apply(1, { lock });
  await replica.locks.request('held', { mode: 'shared', ifAvailable: true }, () => {});
  const waiting = replica.locks.request('held', { ttl: 3000 }, () => {});
  await network.until(() => store.commands.some((one) => formatBytes(one).includes('renew')));

  const stream = await allBytes(await replica.snapshot());
  const [meta] = await store.snapshots.list();
  const checkpoint = await allBytes((await store.snapshots.open(meta?.id ?? '')).reader);
  await allBytes(await replica.backup());
  await lock.release();
  await waiting;
  await replica.close();
  const [backup] = backups;
  if (backup === undefined) throw new Error('expected a backup');
  return { store, stream, checkpoint, backup };
}

/** Restores a backup; other replicas join, write, lose a disk and leave. */
async function runCluster({ backup }: Awaited<ReturnType<typeof runSingleReplica>>) {
  const network = new TappedNetwork();
  const restored = new TappedStore();
  await restoreStore(
    restored,
    { ...backup, state: Readable.from([backup.state]) },
    seededRandom(1),
  );
  const config = { maxCommandSize: 4096, trailingLogs: 1 };
  const peers = { a: 'a', b: 'b' };
  const first = { id: 'a', peers, priority: 1, config, ...newMachines() };
  const a = await startTapped(network, first, restored);
  const start = (id: string, join: string[]) =>
    startTapped(network, { id, join, ...newMachines() });
  const b = await startTapped(network, { id: 'b', peers, ...newMachines() });
  await network.until(() => b.replica.ready && a.replica.status().role === 'Leader');
  await b.replica.apply({ set: ['key', 2] });
  await b.replica.apply({ set: ['too large for the leader', 'x'.repeat(5000)] }).catch(() => {});
  await b.replica.sync();
  const c = await start('c', []);
  await b.replica.join('c');
  await network.until(() => c.replica.ready);
  await c.replica.close();
  await a.replica.leave('c');
  const emptied = await start('c', ['a']);
  await network.until(() => emptied.replica.ready);
  const d = await startTapped(network, { id: 'd', join: ['a'], voter: false, ...newMachines() });
  await network.until(() => d.replica.ready);
  await b.replica.leave('d');
  for (const { replica } of [d, emptied, b, a]) await replica.close();
  return { network, stores: [a, b, c, emptied].map(({ store }) => store) };
}

/** Returns the bytes sent in each direction of every connection. */
function connectionsOf({ messages }: TappedNetwork): { sent: Uint8Array; back: Uint8Array }[] {
  const data = messages.filter(({ kind }) => kind === Kind.Data);
  const bytesOf = (from: number, to: number, stream: number): Uint8Array => {
    const own = data.filter((one) => one.from === from && one.to === to && one.stream === stream);
    return concatBytes(own.map(({ payload }) => payload));
  };
  const opened = messages.filter(({ kind }) => kind === Kind.Open);
  return opened.map(({ from, to, stream }) => ({
    sent: bytesOf(from, to, stream),
    back: bytesOf(to, from, -stream),
  }));
}

function decodeFrames(bytes: Uint8Array) {
  const reader = new FrameReader(() => Number.POSITIVE_INFINITY);
  reader.push(bytes);
  return [...reader.take()];
}

describe('replica formats', () => {
  let alone: Awaited<ReturnType<typeof runSingleReplica>>;
  let cluster: Awaited<ReturnType<typeof runCluster>>;
  beforeAll(async () => {
    alone = await runSingleReplica();
    cluster = await runCluster(alone);
  });

  it('writes commands, including lock and map commands, in the recorded format', async ({
    expect,
  }) => {
    const { commands } = alone.store;
    const later = cluster.stores.flatMap((store) => store.commands);
    const lines = commands.filter((one) => kindOf(one) !== 'tick').map(masked);
    for (const kind of ['tick', 'nothing']) {
      const command = [...commands, ...later].find((one) => kindOf(one) === kind);
      lines.push(masked(command ?? expect.fail(`expected an entry of the kind ${kind}`)));
    }
    await expectRecorded(expect, 'replica-commands', commands[0]?.[1], lines);
  });

  it('writes snapshots and checkpoints in the recorded formats', async ({ expect }) => {
    const { stream, checkpoint } = alone;
    const headBytes = 4 + Buffer.from(stream).readUint32BE();
    const head = stream.subarray(0, headBytes);
    const state = stream.subarray(headBytes);
    await expectRecorded(expect, 'replica-snapshot-stream', head[5], [masked(head)]);
    await expectRecorded(expect, 'replica-snapshot', state[0], [masked(state)]);
    // The position's checksum covers a random session ID.
    const text = masked(checkpoint).replace(/ [\da-f]+"\]\]/, ' CRC"]]');
    await expectRecorded(expect, 'replica-checkpoint', /checkpoint (\d+)/.exec(text)?.[1], [text]);
  });

  it('writes backup files in the recorded format', async ({ expect }) => {
    const { backup } = alone;
    const meta = { ...backup.meta, id: 'name', clusterID: '0123456789abcdef' };
    const state = Readable.from([maskIDs(backup.state)]);
    const archive = await allBytes(writeArchive({ ...backup, meta, state, isStale: true }));
    const files = await unpackTar(gunzipSync(archive));
    const lines = files.map(
      ({ header, data = new Uint8Array() }) => `${header.name}: ${formatBytes(data)}`,
    );
    await expectRecorded(expect, 'backup', /"Version":(\d+)/.exec(lines.join())?.[1], lines);
  });

  it('writes stable keys in the format recorded for the store version', async ({ expect }) => {
    const lines = [alone.store, ...cluster.stores]
      .flatMap(({ keys }) => keys)
      .filter(([name]) => name !== 'LastVoteCand')
      .map(([name, value]) => `${name}: ${formatShape(JSON.parse(utf8ToString(value)))}`);
    const version = STORE_FORMATS.newWALStore;
    await expectRecorded(expect, 'stable-keys', version, new Set(lines.toSorted()));
  });

  it('sends requests and responses in the recorded format', async ({ expect }) => {
    const all = connectionsOf(cluster.network).filter(({ sent }) => sent.length > 0);
    const own = all.filter(({ sent }) => sent[0] === PROTOCOL_HEADER);
    const lines = all.map(({ sent }) => `a connection begins with ${sent[0]}`);
    const kinds = new Set<number>();
    for (const { sent, back } of own) {
      const responses = decodeFrames(back);
      for (const { id, kind, body, sizeBytes } of decodeFrames(sent.subarray(2))) {
        const response = responses.find((one) => one.id === id);
        const [cluster, clusterID, to, ...rest]: unknown[] = Object(body);
        // The number of commands per request depends on timing.
        const items = kind === RequestKind.Propose ? rest.slice(0, 1) : rest;
        lines.push(`request ${kind}: ${formatShape([cluster, clusterID, to, ...items])}`);
        if (response?.kind === 0) lines.push(`result of ${kind}: ${formatShape(response.body)}`);
        else if (response) lines.push(`response ${response.kind}: ${formatShape(response.body)}`);
        if (kinds.size === 0)
          lines.push(`first bytes: ${formatBytes(sent.subarray(0, 2 + sizeBytes))}`);
        kinds.add(kind);
      }
    }
    expect([...kinds], 'each kind was sent').toEqual(
      expect.arrayContaining(Object.values(RequestKind)),
    );
    lines.push(`gossip tags: ${JSON.stringify(initialTags('a:1'))}`);
    await expectRecorded(expect, 'replica-protocol', own[0]?.sent[1], new Set(lines.toSorted()));
  });
});
