import {
  type Frame,
  type Name,
  type Partition,
  partitionsOf,
  type Server,
} from '../world/frame.ts';

/** A position in the diagram, in pixels. */
export interface Point {
  readonly x: number;
  readonly y: number;
}

/** The diagram's size, in pixels. */
export interface Size {
  readonly width: number;
  readonly height: number;
}

/** The geometry of the cluster diagram. */
export interface Layout {
  readonly size: Size;
  /** The radius of a server. */
  readonly radius: number;
  readonly positions: ReadonlyMap<Name, Point>;
  /** Groups of connected servers. There is only one unless the network is partitioned. */
  readonly groups: readonly Partition[];
}

/** The height of the two lines under each server. */
export const LABEL_HEIGHT = 36;
/** The width of the longest label. */
const LABEL_WIDTH = 104;
const CROWN_HEIGHT = 24;

/** Returns the centroid of `points`. */
export function centroid(points: readonly Point[]): Point {
  const sum = points.reduce((a, b) => ({ x: a.x + b.x, y: a.y + b.y }), { x: 0, y: 0 });
  return { x: sum.x / points.length, y: sum.y / points.length };
}

/** Returns the convex hull (Andrew's monotone chain). */
export function convexHull(points: readonly Point[]): readonly Point[] {
  const sorted = [...points].sort((a, b) => a.x - b.x || a.y - b.y);
  const isLeft = (a: Point, b: Point, c: Point): boolean =>
    (b.x - a.x) * (c.y - a.y) - (b.y - a.y) * (c.x - a.x) > 0;
  const half = (from: readonly Point[]): Point[] => {
    const chain: Point[] = [];
    for (const point of from) {
      for (;;) {
        const [a, b] = chain.slice(-2);
        if (a === undefined || b === undefined || isLeft(a, b, point)) break;
        chain.pop();
      }
      chain.push(point);
    }
    return chain.slice(0, -1);
  };
  return [...half(sorted), ...half(sorted.reverse())];
}

/** Arranges servers on an ellipse and moves partitions apart. */
export function layOut(frame: Frame, size: Size): Layout {
  const { width, height } = size;
  const present = frame.servers.filter(({ status }) => status !== 'absent');
  const radius = Math.round(Math.min(38, width / 15, height / 11));
  const groups = partitionsOf(frame);
  const gap = groups.length > 1 ? radius * 0.8 : 0;
  const top = CROWN_HEIGHT + radius;
  const bottom = height - LABEL_HEIGHT - radius - 8;
  const center = { x: width / 2, y: (top + bottom) / 2 };
  const radiusY = (bottom - top) / 2 - gap;
  const radiusX = Math.min(
    width / 2 - Math.max(radius * 1.7, LABEL_WIDTH / 2) - gap,
    radiusY * 1.3,
  );
  const positions = new Map<Name, Point>();
  present.forEach(({ id }, at) => {
    const angle = (at / present.length) * 2 * Math.PI - Math.PI / 2;
    const x = center.x + radiusX * Math.cos(angle);
    positions.set(id, { x, y: center.y + radiusY * Math.sin(angle) });
  });
  if (groups.length > 1)
    for (const { servers } of groups) moveAway(positions, servers, center, gap);
  return { size, radius, positions, groups };
}

/** Moves servers away from the center, all of them in the same direction. */
function moveAway(
  positions: Map<Name, Point>,
  servers: readonly Server[],
  center: Point,
  byPx: number,
): void {
  const { x, y } = centroid(servers.flatMap(({ id }) => positions.get(id) ?? []));
  const away = Math.hypot(x - center.x, y - center.y) || 1;
  for (const { id } of servers) {
    const from = positions.get(id);
    if (from === undefined) continue;
    const move = { x: ((x - center.x) / away) * byPx, y: ((y - center.y) / away) * byPx };
    positions.set(id, { x: from.x + move.x, y: from.y + move.y });
  }
}

/** Interpolates between two servers, offset slightly to the right of their link. */
export function messagePosition(from: Point, to: Point, progress: number, radius: number): Point {
  const dx = to.x - from.x;
  const dy = to.y - from.y;
  const length = Math.hypot(dx, dy) || 1;
  const ux = dx / length;
  const uy = dy / length;
  const along = radius + 6 + progress * (length - 2 * radius - 12);
  return { x: from.x + ux * along - uy * 7, y: from.y + uy * along + ux * 7 };
}
