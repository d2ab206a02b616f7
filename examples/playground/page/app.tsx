import type { JSX } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { type Frame, leaderOf, type Name, votersOf } from '../world/frame.ts';
import { Actions } from './actions.tsx';
import { ClusterStatus } from './cluster-status.tsx';
import { EventList } from './event-list.tsx';
import { Header } from './header.tsx';
import { Invariants } from './invariants.tsx';
import { useKeys } from './keys.ts';
import { layOut, type Point, type Size } from './layout.ts';
import { Legend } from './legend.tsx';
import { LessonCard } from './lesson-card.tsx';
import { Logs } from './logs.tsx';
import { easePositions } from './motion.ts';
import { OpenFiles } from './open-files.tsx';
import type { Player } from './player.ts';
import { Problem } from './problem.tsx';
import { RaftFields } from './raft-fields.tsx';
import { Stage } from './stage.tsx';
import { Timeline } from './timeline.tsx';

/** Tracks an element's size. */
function useSize(): [Size, (element: HTMLElement | null) => void] {
  const [size, setSize] = useState<Size>({ width: 0, height: 0 });
  const observer = useMemo(
    () =>
      new ResizeObserver(([entry]) => {
        if (entry === undefined) return;
        const { width, height } = entry.contentRect;
        setSize({ width: Math.floor(width), height: Math.floor(height) });
      }),
    [],
  );
  const observe = useMemo(
    () => (element: HTMLElement | null) => {
      if (element !== null) observer.observe(element);
    },
    [observer],
  );
  return [size, observe];
}

interface ColumnProps {
  readonly player: Player;
  readonly frame: Frame;
  readonly selected: Name | null;
  readonly onSelect: (id: Name | null) => void;
}

/** Maximum width of the single-column layout. Keep in sync with frame.css. */
const ONE_COLUMN_PX = 900;

/** In a single column the logs are below the fold, so lessons about logs move them to the top. */
function areLogsFirst({ lesson }: Player): boolean {
  return innerWidth <= ONE_COLUMN_PX && lesson?.lesson.isAboutLogs === true;
}

function useLogs({ player, frame, selected, onSelect }: ColumnProps): JSX.Element {
  const { servers } = frame;
  const { showsDetails } = player;
  const columns = innerWidth < 500 ? 9 : 12;
  return useMemo(
    () => (
      <Logs servers={servers} columns={columns} showsDetails={showsDetails} onSelect={onSelect} />
    ),
    [...servers, columns, showsDetails, selected],
  );
}

/** The left column: cluster status, diagram and actions. */
function Cluster({ player, frame, selected, onSelect }: ColumnProps): JSX.Element {
  const [size, observe] = useSize();
  const positions = useRef(new Map<Name, Point>());
  const target = layOut(frame, size);
  const layout = { ...target, positions: easePositions(positions.current, target.positions) };
  const { lesson, trace, showsDetails } = player;
  const logs = useLogs({ player, frame, selected, onSelect });
  const { isOver } = player.session;
  const card = useMemo(
    () =>
      lesson?.scene ? (
        <LessonCard player={player} />
      ) : (
        <ClusterStatus frame={frame} player={player} leader={leaderOf(frame)} />
      ),
    [...frame.servers, frame.cuts, trace, lesson?.scene, lesson?.isWaiting, isOver],
  );
  const actions = useMemo(
    () =>
      trace === null && (
        <Actions
          player={player}
          frame={frame}
          selected={selected}
          onDeselect={() => onSelect(null)}
        />
      ),
    [...frame.servers, frame.cuts, trace, selected, player.session.isWriting],
  );
  return (
    <section class="left" aria-label="The cluster">
      {areLogsFirst(player) && <div class="logs-first">{logs}</div>}
      {card}
      <div class="stage-frame" ref={observe}>
        {size.width > 0 && (
          <Stage
            frame={frame}
            layout={layout}
            voters={trace === null ? votersOf(frame) : []}
            selected={selected}
            showsDetails={showsDetails}
            onSelect={onSelect}
            onLink={(a, b) => void player.toggleLink(a, b)}
            onMessage={(message) => player.inspect(message)}
          />
        )}
      </div>
      {actions}
    </section>
  );
}

/** The right column: events and Raft logs. */
function Events({ player, frame, selected, onSelect }: ColumnProps): JSX.Element {
  const { recording } = player.playback;
  const { showsDetails } = player;
  const logs = useLogs({ player, frame, selected, onSelect });
  const place = recording.eventIndexAt(frame.atMs);
  const story = useMemo(
    () => (
      <EventList events={recording.events} place={place} onOpen={(atMs) => player.seek(atMs)} />
    ),
    [recording, place],
  );
  const legend = useMemo(() => <Legend />, []);
  const files = useMemo(() => <OpenFiles player={player} />, [player]);
  return (
    <section class="right" aria-label="Events and logs">
      {story}
      {!areLogsFirst(player) && (
        <>
          <h2>Logs</h2>
          {logs}
        </>
      )}
      {showsDetails && <RaftFields player={player} frame={frame} />}
      {legend}
      {player.trace === null && <Invariants run={player.session.run} />}
      {files}
    </section>
  );
}

/**
 * The root component, rendered on every frame. Server objects are immutable, so components that
 * depend only on servers are memoized.
 */
export function App({ player }: { player: Player }): JSX.Element {
  const [frame, setFrame] = useState<Frame>(player.playback.frame);
  const [selected, setSelected] = useState<Name | null>(null);
  useEffect(() => {
    player.onFrame = setFrame;
    player.start();
  }, [player]);
  useKeys(player, frame, setSelected);
  const header = useMemo(() => <Header player={player} />, [player, player.lesson]);
  const onSelect = (id: Name | null): void => setSelected(id === selected ? null : id);
  return (
    <>
      <div>
        {header}
        {player.problem !== '' && <Problem key={player.problem} player={player} />}
      </div>
      <main>
        <Cluster player={player} frame={frame} selected={selected} onSelect={onSelect} />
        <Events player={player} frame={frame} selected={selected} onSelect={onSelect} />
      </main>
      <Timeline player={player} frame={frame} />
    </>
  );
}
