import { copyBytes } from '../../internal/bytes.ts';
import { guarded } from '../../internal/readers.ts';
import { readValue } from '../../snapshot/value/read-value.ts';
import type { ValueLimits } from '../../snapshot/value/value-format.ts';
import { writeValue } from '../../snapshot/value/write-value.ts';

/** True for an integer from 1. */
export function isVersion(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 1;
}

/** The names of state machines, each with a version. */
export type VersionList = readonly (readonly [machine: string, version: number])[];

/** True for a {@link VersionList}. */
export function isVersionList(value: unknown): value is VersionList {
  const isPair = (pair: unknown): boolean =>
    Array.isArray(pair) && pair.length === 2 && typeof pair[0] === 'string' && isVersion(pair[1]);
  return Array.isArray(value) && value.every(isPair);
}

/** Reads a {@link VersionList}. */
export const readVersions = guarded('a list of names and versions', isVersionList);

const LIST_LIMITS: ValueLimits = { maxDepth: 2, maxParts: 4096 };

/** The bytes of a list. */
export function encodeVersions(list: VersionList): Uint8Array {
  return copyBytes(writeValue(list, LIST_LIMITS));
}

/** The list in these bytes; `null` for anything else. */
export function decodeVersions(bytes: unknown): VersionList | null {
  if (!(bytes instanceof Uint8Array)) return null;
  try {
    const value = readValue(bytes, LIST_LIMITS);
    return isVersionList(value) ? value : null;
  } catch {
    return null;
  }
}

/** The version of a state machine in a list; 0 if the list lacks it. */
export function versionIn(list: VersionList, machine: string): number {
  return list.find(([name]) => name === machine)?.[1] ?? 0;
}
