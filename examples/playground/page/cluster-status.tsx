import type { JSX } from 'preact';
import { type Frame, partitionsOf, type Server } from '../world/frame.ts';
import { type Summary, summarizeCluster, summarizePartition } from '../world/summary.ts';
import type { Player } from './player.ts';

interface ClusterStatusProps {
  readonly frame: Frame;
  readonly player: Player;
  readonly leader: Server | null;
}

/** Summarizes the cluster's status and suggests an action. */
export function ClusterStatus({ frame, player, leader }: ClusterStatusProps): JSX.Element {
  const groups = partitionsOf(frame);
  const [whole] = groups;
  if (player.trace !== null) {
    const why = 'Recordings are read-only. Use the timeline below to step through it.';
    return (
      <Card summaries={[{ title: 'This is a recorded run.', why, isHealthy: true }]}>
        <button type="button" class="main" onClick={() => player.closeFiles()}>
          Close
        </button>
      </Card>
    );
  }
  if (player.session.isOver) {
    const why = 'Runs last two minutes. Rewind with the timeline below, or start a new run.';
    return <Card summaries={[{ title: 'This run is over.', why, isHealthy: true }]} />;
  }
  if (groups.length > 1) {
    return (
      <Card summaries={groups.slice(0, 3).map(summarizePartition)}>
        <button type="button" class="main" onClick={() => void player.act({ do: 'heal' })}>
          Heal the partition
        </button>
      </Card>
    );
  }
  const summaries = [summarizeCluster(frame)];
  if (leader === null || !whole?.isMajority || whole.servers.length === 1) {
    return <Card summaries={summaries} />;
  }
  return (
    <Card summaries={summaries}>
      <button
        type="button"
        class="main"
        onClick={() => void player.act({ do: 'part', servers: [leader.id] })}
      >
        Isolate {leader.id}
      </button>
    </Card>
  );
}

interface CardProps {
  readonly summaries: readonly Summary[];
  readonly children?: JSX.Element;
}

/** A status card with one section per partition. Its button keeps focus across updates. */
function Card({ summaries, children }: CardProps): JSX.Element {
  const areSeveral = summaries.length > 1;
  return (
    <div class={areSeveral ? 'card groups' : 'card'}>
      {summaries.map(({ title, why, isHealthy }) => (
        <div key={title} class={isHealthy ? 'what able' : 'what unable'}>
          <p class="title">
            {areSeveral && <span aria-hidden="true">{isHealthy ? '✓ ' : '✗ '}</span>}
            {title}
          </p>
          <p>{why}</p>
        </div>
      ))}
      {children !== undefined && <div class="do">{children}</div>}
    </div>
  );
}
