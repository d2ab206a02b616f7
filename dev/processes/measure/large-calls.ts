import { fileURLToPath } from 'node:url';
import { type Line, PeerProcess } from '../cluster/peer-process.ts';

/** The size of each value with which the map is filled. */
export const VALUE_BYTES = 1000;
const CALL_LIMIT_MS = 86_400_000;

export const keyOf = (number: number): string => `key/${String(number).padStart(10, '0')}`;
export const firstValueOf = (key: string): string => `0 ${key}`.padEnd(VALUE_BYTES, '.');

/** What large-replica.ts does for its parent. */
export interface LargeCalls {
  /** Waits until it has all writes. `startReplica` took `startMs`, and both took `readyMs`. */
  ready(none: null): Promise<{ startMs: number; readyMs: number; keys: number; installed: number }>;
  /** Adds keys until the map has so many. Leaves a short log until the next start. */
  fill(keys: number): Promise<void>;
  /** Answers with its milliseconds. */
  checkpoint(none: null): Promise<number>;
  /** Takes a checkpoint, and leaves a short log until the next start. */
  compact(none: null): Promise<void>;
  /** Starts writers on random keys. With `reports`, each acknowledgement is a message. */
  beginWrites(writers: { count: number; pauseMs: number; reports: boolean }): Promise<void>;
  /** Answers with the number of writes. */
  endWrites(none: null): Promise<number>;
  /** Begins a backup, and answers with the milliseconds until its first byte. */
  beginBackup(none: null): Promise<number>;
  /** Reads the rest of it. */
  endBackup(none: null): Promise<void>;
  /** The bytes in use after a garbage collection. */
  heap(none: null): Promise<number>;
  stampsOf(keys: readonly string[]): Promise<number[]>;
  /** Of all keys and values. */
  digest(none: null): Promise<string>;
  close(none: null): Promise<void>;
}

/** A process of large-replica.ts. */
export class LargeReplica extends PeerProcess {
  /** The stamp of the last write that was reported for each key. */
  readonly acknowledged = new Map<string, number>();
  onFilled: (keys: number) => void = () => {};

  /**
   * @param args its id, address and directory; to join, also the address of a member
   * @param flags those of Node.js
   */
  constructor(args: readonly string[], flags: readonly string[] = []) {
    const program = fileURLToPath(new URL('./large-replica.js', import.meta.url));
    super([process.execPath, ...flags, program, ...args]);
    this.child.stderr.pipe(process.stderr);
  }

  /** Rejects if the process ends first. */
  async call<Name extends keyof LargeCalls>(
    name: Name,
    argument: Parameters<LargeCalls[Name]>[0],
  ): Promise<Awaited<ReturnType<LargeCalls[Name]>>> {
    const { value } = await this.ask(name, { argument }, CALL_LIMIT_MS);
    return value as Awaited<ReturnType<LargeCalls[Name]>>;
  }

  protected override takeEvent({ event, key, value }: Line): void {
    if (event === 'filled') this.onFilled(Number(value));
    else this.acknowledged.set(String(key), Number(value));
  }
}
