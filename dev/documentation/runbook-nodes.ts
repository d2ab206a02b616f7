import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { serveAdmin } from '../../addons/admin/index.ts';
import { defaultConfig, loadOrCreateServerID, newRaft, type Raft } from '../../index.ts';
import { utf8 } from '../../internal/bytes.ts';
import { newLogger } from '../../observer/logger.ts';
import { newFileSnapshotStoreWithLogger } from '../../snapshot/index.ts';
import { newWALStore } from '../../store/wal/index.ts';
import { MockFSM } from '../../testing/index.ts';
import { newTCPTransportWithLogger } from '../../transport/index.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { freeAddress } from '../processes/cluster/ports.ts';
import { waitFor } from '../processes/cluster/wait.ts';

/** The runbooks' three servers, and one that has been removed from their cluster. */
export type NodeName = 'a' | 'b' | 'c' | 'former';

/** Long enough that a busy machine does not cause an election in the middle of a step. */
const TIMEOUT_MS = 3000;

interface RunningNode {
  readonly id: string;
  readonly raft: Raft;
  readonly fsm: MockFSM;
  readonly logLines: readonly string[];
  stop(): Promise<void>;
}

async function startNode(name: string, address: string, directory: string): Promise<RunningNode> {
  const logLines: string[] = [];
  const logger = newLogger({ output: { write: (line: string) => logLines.push(line) } });
  const store = await newWALStore({ path: join(directory, 'raft') });
  const snapshots = await newFileSnapshotStoreWithLogger(directory, 2, logger);
  const transport = await newTCPTransportWithLogger(address, null, 3, 10_000, logger);
  const id = await loadOrCreateServerID(store, name);
  // The former member campaigns often, so that it reaches an empty node early.
  const timeoutMs = name === 'former' ? 200 : TIMEOUT_MS;
  const config = {
    ...defaultConfig(),
    localID: id,
    logger,
    heartbeatTimeout: timeoutMs,
    electionTimeout: timeoutMs,
    leaderLeaseTimeout: timeoutMs,
    trailingLogs: 0,
  };
  const fsm = new MockFSM();
  const raft = await newRaft(config, fsm, store, store, snapshots, transport);
  // `serveAdmin` limits repeated log lines, and the tests count those of the former member.
  if (name !== 'former') serveAdmin(raft);
  async function stop(): Promise<void> {
    await raft.shutdown({ transferLeadership: false });
    await store.close();
  }
  return { id, raft, fsm, logLines, stop };
}

/** Raft nodes on real disks and TCP ports, which are stopped when the test finishes. */
export class RunbookNodes {
  readonly directory: string;
  readonly addresses: Readonly<Record<NodeName, string>>;
  readonly #running = new Map<NodeName, RunningNode>();
  readonly #acknowledged: string[] = [];

  private constructor(directory: string, addresses: Record<NodeName, string>) {
    this.directory = directory;
    this.addresses = addresses;
  }

  /** Starts a cluster of `a`, which leads, and the given voters. */
  static async withVoters(others: readonly NodeName[]): Promise<RunbookNodes> {
    const nodes = new RunbookNodes(await temporaryDirectory(onTestFinished), {
      a: await freeAddress(),
      b: await freeAddress(),
      c: await freeAddress(),
      former: await freeAddress(),
    });
    onTestFinished(async () => {
      for (const name of nodes.#running.keys()) await nodes.stop(name);
    });
    await nodes.bootstrap('a');
    for (const name of others) await nodes.#join(name);
    await nodes.write('first');
    return nodes;
  }

  /**
   * Starts a cluster in which `b` replaced `former` while that server was down. `former` is running
   * again, lacks an acknowledged write, and needs only the vote of `c` to become a leader.
   */
  static async withFormerMember(): Promise<RunbookNodes> {
    const nodes = await RunbookNodes.withVoters(['c', 'former']);
    await nodes.expectAcknowledgedWrites(['former']);
    const { id } = nodes.node('former');
    await nodes.stop('former');
    await nodes.node('a').raft.removeServer(id);
    await nodes.#join('b');
    await nodes.write('missed by the former member');
    await nodes.expectAcknowledgedWrites(['a', 'b', 'c']);
    await nodes.start('former');
    return nodes;
  }

  node(name: NodeName): RunningNode {
    const node = this.#running.get(name);
    if (node === undefined) throw new Error(`${name} is not running`);
    return node;
  }

  async start(name: NodeName, address = this.addresses[name]): Promise<void> {
    const node = await startNode(name, address, join(this.directory, name));
    this.#running.set(name, node);
  }

  /** Starts an empty node as a new single-voter cluster, and waits until it leads. */
  async bootstrap(name: NodeName, bindAddress = this.addresses[name]): Promise<void> {
    await this.start(name, bindAddress);
    const { id, raft } = this.node(name);
    await raft.bootstrapCluster({ servers: [{ id, address: this.addresses[name] }] });
    await waitFor(`${name} to lead`, async () => !(await raft.barrier().error()));
  }

  async stop(name: NodeName): Promise<void> {
    await this.node(name).stop();
    this.#running.delete(name);
  }

  async loseDisk(name: NodeName): Promise<void> {
    await this.stop(name);
    await rm(join(this.directory, name), { recursive: true });
  }

  /** Writes through the leader that `a` knows, and records the value as acknowledged. */
  async write(value: string): Promise<void> {
    await waitFor(`a leader to commit "${value}"`, async () => {
      const { leader } = this.node('a').raft.status();
      const node = [...this.#running.values()].find(({ id }) => id === leader);
      return node !== undefined && !(await node.raft.apply(utf8(value)).error());
    });
    this.#acknowledged.push(value);
  }

  /** Waits until these nodes have applied every acknowledged write, and no other. */
  async expectAcknowledgedWrites(names: readonly NodeName[]): Promise<void> {
    for (const name of names) {
      const { fsm } = this.node(name);
      // A retried write may have been applied twice.
      const applied = () => [...new Set(fsm.logs().map((data) => Buffer.from(data).toString()))];
      await expect.poll(applied, { timeout: 120_000 }).toEqual(this.#acknowledged);
    }
  }

  async #join(name: NodeName): Promise<void> {
    await this.start(name);
    await this.node('a').raft.addVoter(this.node(name).id, this.addresses[name]);
  }
}
