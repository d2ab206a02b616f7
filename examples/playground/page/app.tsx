import type { JSX } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { leaderOf, linkOf, type Name, type Picture } from '../world/picture.ts';
import { Actions } from './actions.tsx';
import { Header } from './header.tsx';
import { useKeys } from './keys.ts';
import { layOut, type Point, type Size } from './layout.ts';
import { Legend } from './legend.tsx';
import { LessonCard } from './lesson-card.tsx';
import { Logs } from './logs.tsx';
import { moved } from './motion.ts';
import { OpenFiles } from './open-files.tsx';
import type { Player } from './player.ts';
import { RaftFields } from './raft-fields.tsx';
import { Rules } from './rules.tsx';
import { Situation } from './situation.tsx';
import { Stage } from './stage.tsx';
import { Story } from './story.tsx';
import { Timeline } from './timeline.tsx';

/** The size of an element, as it changes. */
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
  readonly picture: Picture;
  readonly selected: Name | null;
  readonly onSelect: (id: Name | null) => void;
}

/** Up to this width the page has one column; frame.css has the same number. */
const ONE_COLUMN_PX = 900;

/** In one column the logs would be below the screen, so a lesson about them puts them first. */
function areLogsFirst({ lesson }: Player): boolean {
  return innerWidth <= ONE_COLUMN_PX && lesson?.lesson.isAboutLogs === true;
}

function useLogs({ player, picture, selected, onSelect }: ColumnProps): JSX.Element {
  const { servers } = picture;
  const { showsRaft } = player;
  const columns = innerWidth < 500 ? 9 : 12;
  return useMemo(
    () => <Logs {...{ servers, columns, showsRaft, onSelect }} />,
    [...servers, columns, showsRaft, selected],
  );
}

/** The servers, how they stand, and what can be done to them. */
function Cluster({ player, picture, selected, onSelect }: ColumnProps): JSX.Element {
  const [size, observe] = useSize();
  const places = useRef(new Map<Name, Point>());
  const target = layOut(picture, size);
  const layout = { ...target, places: moved(places.current, target.places) };
  const { lesson, problem, trace, showsRaft } = player;
  const logs = useLogs({ player, picture, selected, onSelect });
  const { isOver } = player.session;
  const toggleLink = (a: Name, b: Name): void => {
    const isCut = picture.cuts.has(linkOf(a, b));
    void player.act({ do: isCut ? 'join' : 'cut', servers: [a, b] });
  };
  const card = useMemo(
    () =>
      lesson?.scene ? (
        <LessonCard player={player} />
      ) : (
        <Situation picture={picture} player={player} leader={leaderOf(picture)} />
      ),
    [...picture.servers, picture.cuts, problem, trace, lesson?.scene, lesson?.isWaiting, isOver],
  );
  const actions = useMemo(
    () => trace === null && <Actions {...{ player, picture, selected }} />,
    [...picture.servers, picture.cuts, trace, selected, player.session.run.steps.length],
  );
  return (
    <section class="left" aria-label="The cluster">
      {areLogsFirst(player) && <div class="logs-first">{logs}</div>}
      {card}
      <div class="stage-frame" ref={observe}>
        {size.width > 0 && (
          <Stage
            {...{ picture, layout, selected, showsRaft, onSelect }}
            onLink={toggleLink}
            onMessage={(message) => player.inspect(message)}
          />
        )}
      </div>
      {actions}
    </section>
  );
}

/** What happened, and what is in the logs. */
function Events({ player, picture, selected, onSelect }: ColumnProps): JSX.Element {
  const { recording } = player.film;
  const { showsRaft } = player;
  const logs = useLogs({ player, picture, selected, onSelect });
  const place = recording.placeAt(picture.atMs);
  const story = useMemo(
    () => (
      <Story happenings={recording.happenings} place={place} onOpen={(atMs) => player.seek(atMs)} />
    ),
    [recording, place],
  );
  const legend = useMemo(() => <Legend showsRaft={showsRaft} />, [showsRaft]);
  const files = useMemo(() => <OpenFiles player={player} />, [player]);
  return (
    <section class="right" aria-label="What happens">
      {story}
      {!areLogsFirst(player) && (
        <>
          <h2>Logs</h2>
          {logs}
        </>
      )}
      {showsRaft && <RaftFields player={player} picture={picture} />}
      {legend}
      {player.trace === null && <Rules run={player.session.run} />}
      {files}
    </section>
  );
}

/**
 * The whole page. It is drawn with every frame; a server is a new object when it has changed, and
 * what shows only servers is drawn only then.
 */
export function App({ player }: { player: Player }): JSX.Element {
  const [picture, setPicture] = useState<Picture>(player.film.picture);
  const [selected, setSelected] = useState<Name | null>(null);
  useEffect(() => {
    player.onFrame = setPicture;
    player.start();
  }, [player]);
  useKeys(player, picture, setSelected);
  const header = useMemo(() => <Header player={player} />, [player, player.lesson]);
  const onSelect = (id: Name | null): void => setSelected(id === selected ? null : id);
  return (
    <>
      {header}
      <main>
        <Cluster {...{ player, picture, selected, onSelect }} />
        <Events {...{ player, picture, selected, onSelect }} />
      </main>
      <Timeline player={player} picture={picture} />
    </>
  );
}
