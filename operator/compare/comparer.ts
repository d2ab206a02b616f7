import { hasMethod } from '../../internal/has-method.ts';
import type { Digest, HashedItem } from './digest.ts';

/** How far one server is with a comparison. With neither field, it is still at work. */
export interface ComparisonProgress {
  readonly digest: Digest | null;
  /** Why this server is not compared. */
  readonly failure: string | null;
}

/** The part of one server in a comparison of all. `name` is the random name of the comparison. */
export interface Comparer {
  /** From now on, a barrier with this name makes it hash its state. Ends the comparison before. */
  open(name: string): void;
  /** On the leader: appends the barrier, and resolves with its index when it is applied. */
  mark(name: string): Promise<number>;
  /** @param index the index of the barrier */
  progress(name: string, index: number): ComparisonProgress;
  /** `null` if there are too many items, or the comparison has ended. */
  itemsOf(name: string, machine: string, bucket: number): HashedItem[] | null;
  /** Releases all that the comparison holds. */
  close(name: string): void;
}

/** True for a node that can take part in a comparison. */
export function canCompare(node: object): node is { comparer(): Comparer } {
  return hasMethod(node, 'comparer');
}

/** The failure of a comparison that is worth repeating soon. */
export const BUSY = 'it was writing another snapshot';
