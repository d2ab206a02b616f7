import { type Random, randomInteger } from '../../../../internal/random.ts';
import { hasCode } from '../../../../raft/errors.ts';
import type { IndexFuture } from '../../../../raft/future.ts';
import type { RaftNode } from '../../../../raft/node.ts';
import { InvariantChecker } from '../../../../testing/sim/checker/invariant-checker.ts';
import { isVoter } from '../../../../testing/sim/checker/reference-rules.ts';
import { oneOf } from '../../../../testing/sim/world/one-of.ts';
import { raftProgram } from '../../../../testing/sim/world/raft-program.ts';
import type { SimNode } from '../../../../testing/sim/world/sim-node.ts';
import { SupervisedCluster } from '../../../../testing/sim/world/supervised-cluster.ts';
import type { Calls } from '../clients/calls.ts';

/** How long a server with a duplicate ID runs before someone notices the mistake. */
const DUPLICATE_LIFETIME_MS = 500;

/** Makes the calls of a join handler whose clients retry, hang up, or use another server's ID. */
export class Joins {
  readonly #calls: Calls;
  readonly #random: Random;
  #duplicates = 0;

  /** @param calls checks that every call settles */
  constructor(calls: Calls, random: Random) {
    this.#calls = calls;
    this.#random = random;
  }

  /**
   * Calls `addVoter` twice, sometimes aborts one of the calls, and checks that neither call makes
   * the other fail. Runs in the leader's process.
   */
  async addTwice(raft: RaftNode, leader: SimNode, node: SimNode): Promise<void> {
    const { checker } = leader.world;
    const aborted = oneOf(this.#random, ['neither', 'neither', 'first', 'second']);
    const controller = new AbortController();
    const first = this.#add(
      raft,
      leader,
      node,
      aborted === 'first' ? controller.signal : undefined,
    );
    await this.#pause(leader);
    const second = this.#add(
      raft,
      leader,
      node,
      aborted === 'second' ? controller.signal : undefined,
    );
    await this.#pause(leader);
    controller.abort(new Error('the client has hung up'));
    const [firstError, secondError] = await Promise.all([first.error(), second.error()]);

    const what = `${leader.id} was asked twice to add ${node.id}`;
    if (hasCode(aborted === 'first' ? secondError : firstError, 'ERR_ABORTED')) {
      checker.violated('repeated-joins-agree', `${what}, and aborting one call failed the other`);
    }
    // The reverse is correct: the second call may start a new catch-up after the first has failed.
    if (firstError === null && hasCode(secondError, 'ERR_SERVER_NOT_READY')) {
      checker.violated('repeated-joins-agree', `${what}, added it, and reported: ${secondError}`);
    }
  }

  /** Starts an empty server with the ID of `voter`, at a new address. */
  startDuplicate({ id, world }: SimNode): SimNode {
    const { scheduler, network } = world;
    this.#duplicates += 1;
    const site = `duplicate${this.#duplicates}`;
    // The run's checker identifies servers by ID, so it must not see this one.
    const checker = new InvariantChecker([], {}, () => scheduler.nowMs);
    network.watchers.set(site, checker);
    const elsewhere = { ...world, site, checker, write: null };
    const duplicate = new SupervisedCluster(elsewhere, raftProgram()).add(id);
    duplicate.start();
    scheduler.schedule(DUPLICATE_LIFETIME_MS, () => duplicate.crash('kill'));
    return duplicate;
  }

  /** Tries to add a duplicate, and checks that it gets no vote. Runs in the leader's process. */
  async addDuplicate(raft: RaftNode, leader: SimNode, { id, address }: SimNode): Promise<void> {
    // A new leader may not have the entry that made the original a voter.
    if (!isVoter(raft.getConfiguration().configuration(), id)) return;
    const method = oneOf(this.#random, ['addVoter', 'addNonvoter'] as const);
    await raft[method](id, address).error();
    const { servers } = raft.getConfiguration().configuration();
    if (!servers.some((server) => server.address === address)) return;
    const text = `${method} on ${leader.id} moved the vote of ${id} to an empty server`;
    leader.world.checker.violated('votes-stay-with-data', text);
  }

  #add(
    raft: RaftNode,
    leader: SimNode,
    { id, address }: SimNode,
    signal: AbortSignal | undefined,
  ): IndexFuture {
    const kind = 'add-voter';
    const limit = { timeout: 0, signal };
    const future = raft.addVoter(id, address, 0, limit);
    const ended = (error: Error | null): void => {
      if (error === null) leader.world.checker.changed(leader, { kind, id, index: future.index() });
    };
    this.#calls.track(leader, kind, future, { limit, ended });
    return future;
  }

  /** Waits for part of a catch-up, which takes anything from a round trip to a snapshot install. */
  async #pause({ process }: SimNode): Promise<void> {
    await process?.sleep(randomInteger(this.#random, 0, oneOf(this.#random, [2, 20, 100])));
  }
}
