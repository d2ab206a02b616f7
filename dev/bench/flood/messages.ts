/** The attacks, in the order in which the benchmark runs them. */
export const ATTACKS = [
  'long chain',
  'slow chain',
  'no certificate',
  'silent connections',
] as const;
export type Attack = (typeof ATTACKS)[number];

/** The credentials that all members share. */
export interface Credentials {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** A request from the benchmark to a child process. */
export type Request =
  | { readonly kind: 'listen'; readonly credentials: Credentials; readonly isGated: boolean }
  | { readonly kind: 'start'; readonly addresses: readonly string[] }
  | { readonly kind: 'status' }
  | { readonly kind: 'write'; readonly writers: number; readonly durationMs: number }
  | { readonly kind: 'restart'; readonly leader: string }
  | { readonly kind: 'attack'; readonly attack: Attack; readonly target: string };

/** A child's response. Each request sets the fields that concern it. */
export interface Response {
  readonly address?: string;
  readonly isLeader?: boolean;
  readonly term?: number;
  readonly appliedIndex?: number;
  readonly writesPerSecond?: number;
  readonly maxDelayMs?: number;
  readonly cpuMicros?: number;
  readonly connections?: number;
}

/** Answers the parent's requests, and exits when the parent does. */
export function serve(handle: (request: Request) => Promise<Response>): void {
  process.on('disconnect', () => process.exit());
  process.on('message', async (request: Request) => process.send?.(await handle(request)));
}
