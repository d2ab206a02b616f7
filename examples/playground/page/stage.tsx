import type { JSX } from 'preact';
import {
  type Frame,
  type Link,
  linkOf,
  type Message,
  type MessageKind,
  type Name,
  type Partition,
  type Server,
} from '../world/frame.ts';
import { TIMEOUT_MS } from '../world/play-profile.ts';
import {
  centroid,
  convexHull,
  LABEL_HEIGHT,
  type Layout,
  messagePosition,
  type Point,
} from './layout.ts';
import { colorOf } from './terms.ts';

/** The symbol for each message kind. Kinds without one are drawn as dots. */
const SYMBOLS: Readonly<Record<MessageKind, string>> = {
  heartbeat: '',
  entries: '',
  received: '',
  mismatch: '',
  'ask-pre-vote': '?',
  'ask-vote': '?',
  yes: '✓',
  no: '✗',
  snapshot: '▤',
  'take-over': '!',
};

/** Returns the server's Raft role, or its process state if it is not running. */
function roleOf({ id, status, role }: Server, voters: readonly Name[]): string {
  if (status !== 'running') return status;
  return role === 'follower' && voters.length > 0 && !voters.includes(id) ? 'not a voter' : role;
}

interface StageProps {
  readonly frame: Frame;
  readonly layout: Layout;
  /** Empty if unknown, as in a replay, whose servers are named after their files. */
  readonly voters: readonly Name[];
  readonly selected: Name | null;
  readonly onSelect: (id: Name) => void;
  readonly onLink: (a: Name, b: Name) => void;
  /** Whether messages can be clicked to inspect them. */
  readonly showsDetails: boolean;
  readonly onMessage: (message: Message) => void;
}

/** The cluster diagram: servers, links and in-flight messages. */
export function Stage(props: StageProps): JSX.Element {
  const { frame, layout, voters, selected, showsDetails, onSelect, onLink, onMessage } = props;
  const { size, groups, positions } = layout;
  const present = frame.servers.filter(({ id }) => positions.has(id));
  return (
    <svg
      class="stage"
      viewBox={`0 0 ${size.width} ${size.height}`}
      width={size.width}
      height={size.height}
      role="group"
      aria-label="The servers of the cluster"
    >
      {groups.length > 1 && groups.map((group) => <Hull group={group} layout={layout} />)}
      <g aria-hidden="true">
        {present.flatMap((a, at) =>
          present.slice(at + 1).map((b) => {
            const link = linkOf(a.id, b.id);
            const from = positions.get(a.id);
            const to = positions.get(b.id);
            if (from === undefined || to === undefined) return null;
            const isCut = frame.cuts.has(link);
            // Links between partitions are obviously down, so they need no marker.
            const isMarked =
              isCut && groups.some(({ servers }) => servers.includes(a) && servers.includes(b));
            const wire = { from, to, isCut, isMarked, link };
            return <Wire key={link} {...wire} onClick={() => onLink(a.id, b.id)} />;
          }),
        )}
      </g>
      <g aria-hidden="true" class={showsDetails ? 'messages clickable' : 'messages'}>
        {frame.messages.map((message) => (
          <g key={message.number} onPointerDown={() => onMessage(message)}>
            <InFlightMessage message={message} atMs={frame.atMs} layout={layout} />
          </g>
        ))}
      </g>
      {present.map((server) => (
        <Node
          key={server.id}
          server={server}
          roleLabel={roleOf(server, voters)}
          atMs={frame.atMs}
          layout={layout}
          isSelected={server.id === selected}
          onSelect={onSelect}
        />
      ))}
      <g aria-hidden="true">
        {groups.length > 1 && groups.map((group) => <QuorumLabel group={group} layout={layout} />)}
      </g>
    </svg>
  );
}

/** Height of the quorum label below a small partition. */
const QUORUM_LABEL_HEIGHT = 24;
/** A partition up to this size has no room for the label between its servers. */
const SMALL_GROUP = 2;

/** The shaded background of a partition. */
function Hull({ group, layout }: { group: Partition; layout: Layout }): JSX.Element | null {
  const { positions, radius } = layout;
  const points = group.servers.flatMap(({ id }) => positions.get(id) ?? []);
  if (points.length === 0) return null;
  // Extend the background to cover the labels.
  const below = LABEL_HEIGHT + (points.length <= SMALL_GROUP ? QUORUM_LABEL_HEIGHT : 0);
  const all = points.flatMap(({ x, y }) => [
    { x, y },
    { x, y: y + below },
  ]);
  const path = convexHull(all).map(({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`);
  const width = 2 * radius + 28;
  const name = group.isMajority ? 'hull able' : 'hull';
  return <path class={name} d={`M${path.join('L')}Z`} style={{ strokeWidth: width }} />;
}

/** Shows whether a partition has a quorum. */
function QuorumLabel({ group, layout }: { group: Partition; layout: Layout }): JSX.Element | null {
  const { positions, radius } = layout;
  const points = group.servers.flatMap(({ id }) => positions.get(id) ?? []);
  if (points.length === 0) return null;
  const lowest = points.reduce((a, b) => (b.y > a.y ? b : a));
  const under = { x: lowest.x, y: lowest.y + radius + LABEL_HEIGHT + QUORUM_LABEL_HEIGHT / 2 + 2 };
  const { x, y } = points.length <= SMALL_GROUP ? under : centroid(points);
  return (
    <text class={group.isMajority ? 'quorum able' : 'quorum'} x={x} y={y}>
      {group.isMajority ? '✓' : '✗'} {group.votes} of {group.totalVoters}
    </text>
  );
}

interface WireProps {
  readonly from: Point;
  readonly to: Point;
  readonly isCut: boolean;
  readonly isMarked: boolean;
  readonly link: Link;
  readonly onClick: () => void;
}

/** A link that toggles on click. Keyboard users have the server's link buttons instead. */
function Wire({ from, to, isCut, isMarked, link, onClick }: WireProps): JSX.Element {
  const ends = { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
  const x = (from.x + to.x) / 2;
  const y = (from.y + to.y) / 2;
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: each server has buttons for its links.
    <g class={isCut ? 'wire cut' : 'wire'} data-link={link} onClick={onClick}>
      <line class="reach" {...ends} />
      <line class="line" {...ends} />
      {isMarked && <path class="gap" d={`M${x - 5} ${y - 5}l10 10m0 -10l-10 10`} />}
    </g>
  );
}

interface InFlightMessageProps {
  readonly message: Message;
  readonly atMs: number;
  readonly layout: Layout;
}

function InFlightMessage({ message, atMs, layout }: InFlightMessageProps): JSX.Element | null {
  const { from, to, sentMs, arrivesMs, kind, text, term } = message;
  const start = layout.positions.get(from);
  const end = layout.positions.get(to);
  if (start === undefined || end === undefined) return null;
  const progress = Math.min((atMs - sentMs) / (arrivesMs - sentMs), 1);
  const { x, y } = messagePosition(start, end, progress, layout.radius);
  const sign = text === '' ? SYMBOLS[kind] : text.length > 3 ? `${text.slice(0, 2)}…` : text;
  const transform = `translate(${x.toFixed(1)} ${y.toFixed(1)})`;
  if (sign === '') return <circle class={`dot ${kind}`} transform={transform} r={4} />;
  const half = 6 + 4.5 * sign.length;
  return (
    <g class={`message ${kind}`} transform={transform} style={colorOf(term)}>
      <rect x={-half} y={-10} width={2 * half} height={20} rx={kind === 'entries' ? 4 : 10} />
      <text y={1}>{sign}</text>
    </g>
  );
}

interface NodeProps {
  readonly server: Server;
  readonly roleLabel: string;
  readonly atMs: number;
  readonly layout: Layout;
  readonly isSelected: boolean;
  readonly onSelect: (id: Name) => void;
}

function Node(props: NodeProps): JSX.Element | null {
  const { server, roleLabel, atMs, layout, isSelected, onSelect } = props;
  const { id, status, role, term, value, leader, votedFor } = server;
  const place = layout.positions.get(id);
  if (place === undefined) return null;
  const { radius } = layout;
  const ariaLabel = `${id}, ${roleLabel}, term ${term}, value ${value ?? 'none'}`;
  const select = (): void => onSelect(id);
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    event.stopPropagation();
    select();
  };
  return (
    <g
      class={`node ${status} ${role}${isSelected ? ' selected' : ''}`}
      transform={`translate(${place.x.toFixed(1)} ${place.y.toFixed(1)})`}
      style={colorOf(term)}
      role="button"
      tabindex={0}
      aria-label={ariaLabel}
      aria-pressed={isSelected}
      data-server={id}
      onClick={select}
      onKeyDown={onKeyDown}
    >
      <circle class="focus" r={radius + 9} />
      <circle class="body" r={radius} />
      {status === 'running' && role !== 'leader' && (
        <ElectionTimer server={server} atMs={atMs} radius={radius + 5} />
      )}
      {role === 'leader' && status === 'running' && (
        <path class="crown" transform={`translate(0 ${-radius - 4})`} d={CROWN} />
      )}
      <text class="name" y={value === null ? 1 : -radius * 0.24}>
        {id}
      </text>
      {value !== null && (
        <text class="value" y={radius * 0.42}>
          {value}
        </text>
      )}
      <text class="role" y={radius + 18}>
        {roleLabel}
      </text>
      <text class="term" y={radius + 32}>
        term {term}
        {role !== 'leader' && leader === null && votedFor !== null && `, voted ${votedFor}`}
      </text>
    </g>
  );
}

const CROWN = 'M-13 0L-15 -14L-7 -8L0 -18L7 -8L15 -14L13 0Z';

/** The election timer, drawn as a ring that is empty at the maximum timeout. */
function ElectionTimer({ server, atMs, radius }: { server: Server; atMs: number; radius: number }) {
  const silentMs = atMs - (server.heardAtMs ?? 0);
  const left = Math.max(0, Math.min(1, 1 - silentMs / (2 * TIMEOUT_MS)));
  const length = 2 * Math.PI * radius;
  const dash = `${(left * length).toFixed(1)} ${length.toFixed(1)}`;
  return <circle class="deadline" r={radius} stroke-dasharray={dash} transform="rotate(-90)" />;
}
