import { previewValue } from '../../internal/text.ts';
import { hasMethod } from '../../internal/type-guards.ts';
import type { FSM } from '../ports/fsm.ts';
import { asTree } from './as-tree.ts';

/** The maximum number of characters shown when an item is displayed. */
export const ITEM_PREVIEW_LENGTH = 120;

/** The smallest unit of state for which a comparison can report a difference. */
export interface StateItem {
  /** The name of the item's state machine; '' for the main one. */
  readonly machine: string;
  /** Items with the same key are in the same bucket, so their values are shown together. */
  readonly key: unknown;
  /** The whole item, including its key. Must be equal on every server. */
  readonly value: unknown;
  /** A human-readable preview. */
  readonly text: string;
}

/** An FSM whose snapshots consist of items. */
export interface ItemizedFSM extends FSM {
  /** Decodes a snapshot written by this FSM, without changing any state. */
  stateItemsIn(reader: AsyncIterable<Uint8Array>): AsyncIterable<StateItem>;
}

/** False for an FSM whose snapshots are opaque bytes. */
export function isItemized(fsm: object): fsm is ItemizedFSM {
  return hasMethod(fsm, 'stateItemsIn');
}

/** True for an item that looks like a `[key, value]` entry. */
export function isPair(item: unknown): item is readonly [unknown, unknown] {
  return Array.isArray(item) && item.length === 2;
}

/** Wraps a snapshot item for comparison. A pair is treated as a `Map` entry. */
export function stateItemOf(machine: string, item: unknown): StateItem {
  const value = asTree(item);
  const key = isPair(value) ? value[0] : value;
  return { machine, key, value, text: previewValue(value, ITEM_PREVIEW_LENGTH) };
}
