import { Calls } from '../../../dev/sim/raft/clients/calls.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { Random } from '../../../internal/random.ts';
import { codeOf } from '../../../raft/errors.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import type { Name } from './frame.ts';
import { letterOf, writeCommand } from './message.ts';
import type { Recorder } from './recorder.ts';

/** Interval between periodic writes. */
const WRITE_INTERVAL_MS = 160;
/** Timeout for a membership change, including a new voter's catch-up. */
const MEMBERSHIP_TIMEOUT_MS = 2_000;
/** How often a joining server looks for a leader to ask. */
const JOIN_INTERVAL_MS = 100;

/** Why a membership change failed, by error code. */
const REASONS: Readonly<Record<string, string>> = {
  ERR_INVALID_CONFIGURATION: 'A cluster needs at least one voter.',
  ERR_NO_QUORUM: 'The remaining voters would not have a quorum.',
  ERR_SERVER_NOT_READY: 'The leader could not bring its log up to date.',
  ERR_ENQUEUE_TIMEOUT: 'An earlier membership change is still in progress.',
  ERR_NOT_LEADER: 'The leader stepped down.',
  ERR_LEADERSHIP_LOST: 'The leader stepped down. The next leader may still commit the change.',
};

const reasonFor = (error: Error): string => REASONS[codeOf(error)] ?? error.message;

/** A server's request to join, which lasts until it succeeds or the server is removed. */
interface Join {
  /** The leader's process that has yet to respond, or `null`. */
  asked: SimProcess | null;
}

/** Simulated clients that issue writes, reads and membership changes. */
export class Clients {
  readonly #cluster: SupervisedCluster;
  readonly #recorder: Recorder;
  readonly #calls: Calls;
  readonly #joins = new Map<Name, Join>();
  #letters = 0;
  #isWriting = false;
  #isWriteScheduled = false;

  constructor(cluster: SupervisedCluster, recorder: Recorder, random: Random) {
    this.#cluster = cluster;
    this.#recorder = recorder;
    this.#calls = new Calls(cluster.world.checker, random);
  }

  /** Writes the next letter to a server, or to the leader. */
  write(node: SimNode | null): void {
    const to = node ?? this.#cluster.newestLeader();
    if (to === undefined || to.raft === null) {
      const who = node === null ? 'the cluster' : node.id;
      const why = node === null ? 'There is no leader to accept the write.' : '';
      this.#recordEvent(null, `A client cannot write to ${who}.`, why);
      return;
    }
    const letter = this.#nextLetter();
    this.#recorder.userWrites.add(letter);
    this.#recordEvent(to.id, `A client writes ${letter} to ${to.id}.`, '');
    this.#write(to, letter, true);
  }

  /** Performs a linearizable read. */
  read(node: SimNode): void {
    const { checker } = this.#cluster.world;
    node.process?.deliver(0, () => {
      if (node.raft === null) return;
      const floor = checker.facts.acknowledgedUpTo;
      const wasLeader = node.isLeader;
      const ended = (error: Error | null): void => {
        const { fsm, id } = node;
        if (error !== null || fsm === null) {
          const why = wasLeader
            ? 'It could not confirm its leadership with a quorum.'
            : 'It is not the leader, so its state may be stale.';
          this.#recordEvent(id, `${id} rejects the read.`, why);
          return;
        }
        checker.read(node, floor, fsm.state);
        const why = 'A quorum has just confirmed the leader, so the value is up to date.';
        const text = `${id} serves the read: ${fsm.get('letter') ?? 'no value'}.`;
        this.#recorder.recordEvent({
          server: id,
          text,
          why,
          isDetail: false,
          code: 'read-completed',
        });
      };
      this.#calls.track(node, 'read', node.raft.readIndex(), { ended });
    });
  }

  /** Starts or stops periodic writes to every leader, including stale ones. */
  setPeriodicWrites(isOn: boolean): void {
    this.#isWriting = isOn;
    if (isOn && !this.#isWriteScheduled) this.#scheduleWrite();
  }

  /** Triggers a snapshot on a server. */
  snapshot(node: SimNode): void {
    this.#withRaft(node, (raft) => this.#calls.track(node, 'snapshot', raft.snapshot()));
  }

  /** Adds a server as a voter once it has caught up, retrying through elections and failures. */
  add(node: SimNode): void {
    const join: Join = { asked: null };
    this.#joins.set(node.id, join);
    this.#keepJoining(node, join);
  }

  /** Removes a server, and calls `done` once the change is committed. */
  remove({ id }: SimNode, done: () => void): void {
    const leader = this.#cluster.newestLeader();
    const fail = (why: string): void => this.#recordEvent(id, `${id} cannot be removed.`, why);
    if (leader === undefined) return fail('The cluster has no leader.');
    const why = 'The membership change is a log entry that must be committed.';
    this.#recordEvent(id, `${id} is being removed.`, why);
    this.#joins.delete(id);
    this.#withRaft(leader, (raft) => {
      const ended = (error: Error | null): void =>
        error === null ? done() : fail(reasonFor(error));
      const future = raft.removeServer(id, 0, MEMBERSHIP_TIMEOUT_MS);
      this.#calls.track(leader, 'remove', future, { ended });
    });
  }

  /** A leader that is killed or paused never responds, so this polls for a new one. */
  #keepJoining(node: SimNode, join: Join): void {
    if (this.#joins.get(node.id) !== join) return;
    const leader = this.#cluster.newestLeader();
    if (leader !== undefined && leader.process !== join.asked && node.isUp) {
      this.#askToJoin(node, join, leader);
    }
    this.#cluster.world.scheduler.schedule(JOIN_INTERVAL_MS, () => this.#keepJoining(node, join));
  }

  #askToJoin({ id, address }: SimNode, join: Join, leader: SimNode): void {
    const { process } = leader;
    join.asked = process;
    const ended = (error: Error | null): void => {
      if (this.#joins.get(id) !== join || join.asked !== process) return;
      join.asked = null;
      if (error === null) this.#joins.delete(id);
      else this.#recordEvent(id, `${id} has not joined yet, and will try again.`, reasonFor(error));
    };
    this.#withRaft(leader, (raft) => {
      const future = raft.addVoter(id, address, 0, MEMBERSHIP_TIMEOUT_MS);
      this.#calls.track(leader, 'add-voter', future, { ended });
    });
  }

  #withRaft(node: SimNode, callback: (raft: NonNullable<SimNode['raft']>) => void): void {
    node.process?.deliver(0, () => {
      if (node.raft !== null) callback(node.raft);
    });
  }

  #scheduleWrite(): void {
    const { scheduler } = this.#cluster.world;
    this.#isWriteScheduled = true;
    scheduler.schedule(WRITE_INTERVAL_MS, () => {
      this.#isWriteScheduled = false;
      if (!this.#isWriting) return;
      for (const node of this.#cluster.nodes) {
        if (node.isLeader && node.process?.isPaused === false) {
          this.#write(node, this.#nextLetter(), false);
        }
      }
      this.#scheduleWrite();
    });
  }

  #write(node: SimNode, letter: string, isAwaited: boolean): void {
    const { checker } = this.#cluster.world;
    const command = utf8(writeCommand(letter, this.#letters));
    node.process?.deliver(0, () => {
      if (node.raft === null) return;
      const future = node.raft.apply(command);
      const describe = (): string => `${future.outcome()} at ${future.index()}`;
      const ended = (): void => {
        const outcome = future.outcome();
        checker.outcome(node, command, outcome, future.index());
        if (outcome !== 'applied')
          this.#recordFailure(node, letter, outcome === 'unknown', isAwaited);
      };
      this.#calls.track(node, 'apply', future, { describe, ended });
    });
  }

  #recordFailure({ id }: SimNode, letter: string, isUnknown: boolean, isAwaited: boolean): void {
    if (isUnknown) {
      const why = 'It lost leadership before committing the entry. The next leader may commit it.';
      this.#recordEvent(id, `${id} reports an unknown outcome for ${letter}.`, why);
    } else if (isAwaited) {
      this.#recordEvent(id, `${id} rejects ${letter}.`, 'Only the leader accepts writes.');
    }
  }

  #nextLetter(): string {
    this.#letters += 1;
    return letterOf(this.#letters - 1);
  }

  #recordEvent(server: string | null, text: string, why: string): void {
    this.#recorder.recordEvent({ server, text, why, isDetail: false });
  }
}
