import type { Name } from './picture.ts';

/** What a user does to the cluster. */
export type Action =
  /** A client writes the next letter, to the leader or to the server that is named. */
  | { readonly do: 'write'; readonly server: Name | null }
  /** A client asks a server for the newest letter. */
  | { readonly do: 'read'; readonly server: Name }
  /** No message passes between two servers any more, or it does again. */
  | { readonly do: 'cut' | 'join'; readonly servers: readonly [Name, Name] }
  /** Every link between some servers and the others is cut. */
  | { readonly do: 'part'; readonly servers: readonly Name[] }
  /** Every link works again. */
  | { readonly do: 'heal' }
  /**
   * A process is killed or started, stands still or goes on; a disk is emptied; a server is added
   * to the cluster or removed from it, saves a snapshot, or reaches all others again.
   */
  | { readonly do: ServerAction; readonly server: Name }
  /** A client writes a letter every now and then, or stops. */
  | { readonly do: 'clients-on' | 'clients-off' };

/** What is done to one server, without more to say. */
export type ServerAction = (typeof serverActions)[number];

/** All of them. */
export const serverActions = [
  'stop',
  'start',
  'pause',
  'resume',
  'wipe',
  'add',
  'remove',
  'snapshot',
  'reconnect',
] as const;

/** An action and its time, in whole milliseconds of the run. */
export interface Step {
  readonly atMs: number;
  readonly action: Action;
}

/** Whom an action names. */
export function namedIn(action: Action): readonly Name[] {
  if ('servers' in action) return action.servers;
  return 'server' in action && action.server !== null ? [action.server] : [];
}
