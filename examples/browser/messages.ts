import type { Item } from './list.ts';

/** A message from the page to its Web Worker. */
export type WorkerRequest =
  /** Starts the replica with this ID. `port` is the web server's port. */
  | { readonly kind: 'start'; readonly id: string; readonly port: number }
  | { readonly kind: 'set'; readonly key: string; readonly item: Item }
  | { readonly kind: 'delete'; readonly key: string };

/** The replica state that the page renders. */
export interface View {
  /** This browser's copy of the list. */
  readonly items: readonly (readonly [key: string, item: Item])[];
  /** False until the browser has joined a cluster for the first time. */
  readonly hasJoined: boolean;
  /** False until the browser has caught up on the writes made before it started. */
  readonly isReady: boolean;
  /** The leader's ID, or an empty string if the leader is unknown. */
  readonly leader: string;
  /** The servers that this browser is connected to. */
  readonly connected: readonly string[];
}

/** A message from the Web Worker to the page. */
export type WorkerEvent =
  | { readonly kind: 'view'; readonly view: View }
  /** A line for the event log. */
  | { readonly kind: 'line'; readonly text: string }
  /** The replica has stopped or failed to start. */
  | { readonly kind: 'failed'; readonly text: string };
