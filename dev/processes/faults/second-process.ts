import { readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { randomInteger } from '../../../internal/random.ts';
import { asError } from '../../../raft/errors.ts';
import { DATA_FILE } from '../../../store/data-files.ts';
import { PeerProcess, peerCommand } from '../cluster/peer-process.ts';
import { freeAddress } from '../cluster/ports.ts';
import { type FaultContext, type ProcessFault, pickQuorateNode } from './fault-context.ts';
import { InvariantError } from './invariants.ts';

const PAGE_BYTES = 4096;

/** Starts an isolated second process on `directory`. Returns its startup error, or `null`. */
async function tryStartOn({ cluster }: FaultContext, id: string, directory: string) {
  const unreachable = await freeAddress();
  const addresses = Object.fromEntries(
    [...cluster.nodes.keys()].map((other) => [other, unreachable]),
  );
  const second = new PeerProcess([
    ...peerCommand('ts'),
    ...['--id', id, '--bind', await freeAddress(), '--data', directory],
    ...['--transport', JSON.stringify({ addresses })],
    ...(cluster.node(id).spec.args ?? []),
  ]);
  const failure = await second.ready().then(() => null, asError);
  if (failure === null) await second.kill();
  else if ((await second.exited) === null) {
    throw new InvariantError(
      'corruption-is-reported',
      `a process crashed on ${directory}: ${failure.message}`,
    );
  }
  const code = second.events.find(({ event }) => event === 'failed')?.['code'];
  return failure && { code, message: failure.message };
}

/** Simulates a torn copy, in which the end of the file is newer than the beginning. */
async function makeTornCopy(
  { clients, random }: FaultContext,
  copy: string,
  source: string,
): Promise<void> {
  const older = await readFile(copy);
  await clients.waitForProgress(200);
  const newer = await readFile(source);
  const pages = Math.floor(older.length / PAGE_BYTES);
  older.copy(newer, 0, 0, randomInteger(random, 1, pages) * PAGE_BYTES);
  await writeFile(copy, newer);
}

/**
 * Checks that the data directory stays locked after the node copies it, and that opening a torn
 * copy does not crash. Copying a file releases the process's POSIX locks on it, and copying live
 * files can tear them.
 */
export const secondProcess: ProcessFault = async (context) => {
  const { cluster, clients, note } = context;
  const id = await pickQuorateNode(context);
  const { directory } = cluster.node(id);
  const copy = path.join(cluster.directory, `copy-of-${path.basename(directory)}`);
  await cluster.request(id, 'copyData', { path: copy });
  const failure = await tryStartOn(context, id, directory);
  if (failure?.code !== 'ERR_STORE_LOCKED') {
    const text = `expected the data of ${id} to be locked, got: ${failure?.message ?? 'no error'}`;
    throw new InvariantError('exclusive-data-directory', text);
  }
  const { state } = await cluster.request(id, 'state');
  if (state === 'Shutdown')
    throw new InvariantError('exclusive-data-directory', `${id} has stopped`);
  await makeTornCopy(
    context,
    path.join(copy, 'raft', DATA_FILE),
    path.join(directory, 'raft', DATA_FILE),
  );
  const copyFailure = await tryStartOn(context, id, copy);
  note(
    `a copy of ${id} ${copyFailure === null ? 'started' : `was rejected: ${copyFailure.message.trim()}`}`,
  );
  await rm(copy, { recursive: true });
  await clients.waitForProgress(20);
};
