import type { Calls } from '../../../dev/sim/raft/clients/calls.ts';
import { utf8 } from '../../../internal/bytes.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { SupervisedCluster } from '../../../testing/sim/world/supervised-cluster.ts';
import { letterOf, writeCommand } from './message.ts';
import type { Recorder } from './recorder.ts';

/** Interval between periodic writes. */
const WRITE_INTERVAL_MS = 160;

/** Simulated clients that issue writes and reads. */
export class Clients {
  readonly #cluster: SupervisedCluster;
  readonly #recorder: Recorder;
  readonly #calls: Calls;
  #letters = 0;
  #isWriting = false;
  #isWriteScheduled = false;

  constructor(cluster: SupervisedCluster, recorder: Recorder, calls: Calls) {
    this.#cluster = cluster;
    this.#recorder = recorder;
    this.#calls = calls;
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
    node.process?.deliver(0, () => {
      if (node.raft !== null) this.#calls.track(node, 'snapshot', node.raft.snapshot());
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
