/** Real servers on loopback in the process of a test, and the command that talks to them. */

import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import {
  type Config,
  Configuration,
  defaultConfig,
  newRaft,
  type Raft,
  RaftState,
  silentLogger,
} from '../../../index.ts';
import { run } from '../../../operator/command/run.ts';
import type { Terminal } from '../../../operator/command/terminal/terminal.ts';
import { serveOperator } from '../../../operator/index.ts';
import { type ReplicaOptions, replicatedMap, startReplica } from '../../../replica/index.ts';
import { newFileSnapshotStore } from '../../../snapshot/index.ts';
import { newLMDBStore } from '../../../store/lmdb/index.ts';
import { newTCPTransport } from '../../../transport/index.ts';
import { GENEROUS_MS, temporaryDirectory } from '../../fixtures/real-world.ts';
import { ListFSM } from '../../fixtures/runtime.ts';
import { freeAddress } from './ports.ts';
import { waitFor } from './wait.ts';

const FAST = { heartbeatTimeout: 500, electionTimeout: 500, leaderLeaseTimeout: 500 };
/** The first members. */
export const FOUNDERS = ['a', 'b', 'c'] as const;
/** `d` has an address and a directory, and runs only after `start('d')`. */
export type Name = (typeof FOUNDERS)[number] | 'd';

/** What a run of the command has given. */
export interface Outcome {
  readonly code: number;
  /** Standard output. */
  readonly out: string;
  /** Standard error, with the questions. */
  readonly err: string;
}

/** What the person answers. A function runs while the question is open. */
export type ScriptedAnswer = boolean | string | (() => Promise<boolean | string>);

/** Runs the command. When the answers are used up, there is no terminal. */
export async function quorateAnswering(
  answers: readonly ScriptedAnswer[],
  ...args: string[]
): Promise<Outcome> {
  const [out, err, left]: [string[], string[], ScriptedAnswer[]] = [[], [], [...answers]];
  const answerTo = async (question: string): Promise<boolean | string | null> => {
    const answer = left.shift();
    if (answer === undefined) return null;
    err.push(question);
    return typeof answer === 'function' ? answer() : answer;
  };
  const terminal: Terminal = {
    print: (line) => void out.push(line),
    note: (line) => void err.push(line),
    style: (_, content) => content,
    confirm: (question) => answerTo(question).then((got) => (got === null ? null : got === true)),
    ask: (question) => answerTo(question).then((got) => (got === null ? null : String(got))),
  };
  const code = await run(args, terminal);
  return { code, out: out.join('\n'), err: err.join('\n') };
}

/** Runs the command without a terminal. */
export function quorate(...args: string[]): Promise<Outcome> {
  return quorateAnswering([], ...args);
}

interface Running {
  readonly raft: Raft | null;
  stop(): Promise<void>;
}

interface Place {
  readonly addresses: Readonly<Record<Name, string>>;
  readonly directories: Readonly<Record<Name, string>>;
}

/** Servers that stop when the test ends. */
export class AdminCluster<Server extends Running> implements Place {
  readonly addresses: Place['addresses'];
  readonly directories: Place['directories'];
  readonly #open: (id: Name, place: Place) => Promise<Server>;
  readonly #running = new Map<Name, Server>();

  private constructor(place: Place, open: (id: Name, place: Place) => Promise<Server>) {
    this.addresses = place.addresses;
    this.directories = place.directories;
    this.#open = open;
  }

  /** Starts the founders with `open`. */
  static async of<Server extends Running>(
    open: (id: Name, place: Place) => Promise<Server>,
  ): Promise<AdminCluster<Server>> {
    const root = await temporaryDirectory(onTestFinished);
    const [a, b] = [await freeAddress(), await freeAddress()];
    const addresses = { a, b, c: await freeAddress(), d: await freeAddress() };
    const under = (id: Name): string => join(root, id);
    const directories = { a: under('a'), b: under('b'), c: under('c'), d: under('d') };
    const cluster = new AdminCluster({ addresses, directories }, open);
    onTestFinished(() => cluster.stop(...cluster.#running.keys()));
    await Promise.all(FOUNDERS.map((id) => cluster.start(id)));
    return cluster;
  }

  /** A server that was started and not stopped. */
  server(id: Name): Server {
    const server = this.#running.get(id);
    if (server === undefined) throw new Error(`${id} does not run`);
    return server;
  }

  /** Starts a server on its directory. */
  async start(id: Name): Promise<Server> {
    const server = await this.#open(id, this);
    this.#running.set(id, server);
    return server;
  }

  /** Stops servers, without a transfer of the leadership. */
  async stop(...ids: Name[]): Promise<void> {
    const servers = ids.map((id) => this.server(id));
    for (const id of ids) this.#running.delete(id);
    await Promise.all(servers.map((server) => server.stop()));
  }

  /** Waits for a leader that has committed an entry, and that all its running members know. */
  leader(): Promise<Name> {
    return waitFor('a leader', async () => {
      const all = [...this.#running];
      const [id, { raft = null } = {}] =
        all.find(([, server]) => server.raft?.state() === RaftState.Leader) ?? [];
      if (raft === null) return false;
      await raft.readIndex();
      const { servers } = raft.getConfiguration().configuration();
      const members = all.filter(([name]) => servers.some((server) => server.id === name));
      return members.every(([, server]) => server.raft?.leaderWithID().id === id) && id;
    });
  }

  /** Waits for a leader, and gives it with the two other founders. */
  async roles(): Promise<[leader: Name, follower: Name, other: Name]> {
    const leader = await this.leader();
    const [follower = 'd', other = 'd'] = FOUNDERS.filter((id) => id !== leader);
    return [leader, follower, other];
  }
}

/** Three `newRaft` nodes with a {@link ListFSM} each, which have a leader. */
export async function plainCluster(
  configOf: (id: Name) => Partial<Config> & { operator?: boolean } = () => ({}),
) {
  const cluster = await AdminCluster.of(async (id, { addresses, directories }) => {
    const store = await newLMDBStore({ path: join(directories[id], 'raft') });
    const snapshots = await newFileSnapshotStore(directories[id], 2);
    const transport = await newTCPTransport(addresses[id], null, 3, GENEROUS_MS);
    const { operator = true, ...given } = configOf(id);
    const own = { localID: id, logger: silentLogger, ...given };
    const [config, fsm] = [{ ...defaultConfig(), ...FAST, ...own }, new ListFSM()];
    const raft = await newRaft(config, fsm, store, store, snapshots, transport);
    if (operator) serveOperator(raft);
    const stop = () => raft.shutdown({ transferLeadership: false }).then(() => store.close());
    return { raft, fsm, store, snapshots, stop };
  });
  const servers = FOUNDERS.map((id) => ({ id, address: cluster.addresses[id] }));
  await cluster.server('a').raft.bootstrapCluster(new Configuration(servers));
  await cluster.leader();
  return cluster;
}

type MapMachine = ReturnType<typeof replicatedMap<string, unknown>>;

/** Three ready replicas with a map each. `d` starts with `join`. */
export async function replicaCluster(
  optionsOf: (id: Name) => Partial<ReplicaOptions<MapMachine>> = () => ({}),
) {
  const cluster = await AdminCluster.of(async (id, { addresses, directories }) => {
    const { d: address, ...peers } = addresses;
    const map = replicatedMap<string, unknown>();
    const replica = await startReplica({
      ...{ id, machine: map, data: directories[id], logger: silentLogger, config: FAST },
      ...(id === 'd' ? { address, join: Object.values(peers) } : { peers }),
      ...optionsOf(id),
    });
    return {
      replica,
      map,
      get raft() {
        return replica.raft;
      },
      async stop() {
        await replica.raft?.shutdown({ transferLeadership: false });
        await replica.close();
      },
    };
  });
  await waitFor('ready replicas', async () =>
    FOUNDERS.every((id) => cluster.server(id).replica.ready),
  );
  await cluster.leader();
  return cluster;
}
