/** Runs the peer as a replica (`--replica SETTINGS`) whose state is the list of written keys. */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { type AllReplicaOptions, startReplica } from '../../../addons/replica/index.ts';
import { ServerSuffrage } from '../../../raft/configuration.ts';
import { hasCode } from '../../../raft/errors.ts';
import { type JobSettings, Jobs } from './jobs.ts';
import type { PeerOptions } from './options.ts';
import type { Request, Service } from './request.ts';

const SLOW_APPLY_MS = 300;

/** The parsed value of `--replica`. */
export interface ReplicaSettings
  extends Pick<AllReplicaOptions<never>, 'peers' | 'discover' | 'priority' | 'removal' | 'tls'> {
  /** Injects a bug into `apply`: it is slow, reads the clock, or throws on "poison". */
  readonly bug?: 'slow' | 'clock' | 'throws';
  /** Runs jobs under distributed locks. */
  readonly jobs?: JobSettings;
}

function newMachine(bug: ReplicaSettings['bug']) {
  let items: [key: string, value: number][] = [];
  return {
    /** Stores the command's first line as a key and returns the number of keys. */
    apply(command: string): number | Promise<number> {
      const [key = ''] = command.split('\n', 1);
      if (bug === 'throws' && key === 'poison') throw new TypeError('the order has no customer');
      const count = items.push([key, bug === 'clock' && key === 'stamp' ? Date.now() : 0]);
      return bug === 'slow' ? sleep(SLOW_APPLY_MS, count) : count;
    },
    snapshot: () => [...items],
    async restore(restored: AsyncIterable<[string, number]>): Promise<void> {
      items = await Array.fromAsync(restored);
    },
  };
}

/** Starts the replica. The process exits when the replica stops, with code 1 on failure. */
export async function serveReplica(options: PeerOptions, settings: string): Promise<Service> {
  const { id, bind: address, data, config, store } = options;
  if (store !== 'wal') throw new Error(`--replica: expected --store wal, got "${store}"`);
  const { bug, jobs, peers = {}, discover, ...given }: ReplicaSettings = JSON.parse(settings);
  const machine = newMachine(bug);
  const membership = discover === undefined ? { peers } : { address, discover };
  const replica = await startReplica({
    cluster: 'test',
    id,
    data,
    config,
    machine,
    ...membership,
    ...given,
  });
  const work = jobs && new Jobs(replica, `${id}-${process.pid}`, jobs);
  const ended = replica.stopped.then((failure) => {
    work?.recordStopped();
    process.exit(failure === null ? 0 : 1);
  });
  const ops = {
    async init() {
      // The harness times out its own requests.
      await replica.init(0);
      return {};
    },
    async write(request: Request) {
      try {
        await replica.apply(`${request.text('key')}\n${'x'.repeat(request.number('padding'))}`);
        return { isApplied: true };
      } catch (error) {
        if (hasCode(error, 'ERR_NOT_APPLIED')) return { isApplied: false };
        throw error;
      }
    },
    async keys() {
      await replica.sync();
      return { keys: machine.snapshot().map(([key]) => key) };
    },
    voters() {
      const voters = replica.status().members.filter((m) => m.suffrage === ServerSuffrage.Voter);
      return { voters: voters.map((voter) => voter.id) };
    },
  };
  const close = (): Promise<void> => {
    work?.recordClosing();
    return replica.close().then(() => ended);
  };
  return { address, ops: new Map(Object.entries(ops)), close };
}
