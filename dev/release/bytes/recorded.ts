import { existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { ExpectStatic } from 'vitest';
import { isBytes } from '../../../internal/shapes.ts';
import { ROOT } from '../../root.ts';

/** Bytes as text: printable ASCII stays, other bytes are `\xNN`, and a long run is counted. */
export function show(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString('latin1')
    .replace(/[^ -[\]-~]/g, (one) => `\\x${one.charCodeAt(0).toString(16).padStart(2, '0')}`)
    .replace(/(\\x..|.)\1{15,}/g, (run, one) => `<${run.length / one.length} of ${one}>`);
}

/** Replaces the random names of sessions, leases and clusters by one of the same length. */
export function withoutNames(bytes: Uint8Array): Uint8Array {
  const text = Buffer.from(bytes).toString('latin1');
  return Buffer.from(text.replace(/[0-9a-f]{16}/g, '0123456789abcdef'), 'latin1');
}

/**
 * JSON of a value whose numbers and names depend on the timing of a cluster. Keys, their order,
 * types and words such as "voter" stay.
 */
export function outline(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, key, part: unknown) {
    if (isBytes(this[key])) return '<bytes>';
    if (typeof part === 'string') return /^[a-z]{3,12}$/.test(part) ? part : '<string>';
    const isScalar = typeof part !== 'object';
    return isScalar ? `<${typeof part}>` : part;
  });
}

/**
 * Compares what was written with what is recorded for this version of the format. A new version is
 * recorded by the first run outside of CI. No run changes a record, not even with `--update`.
 *
 * @param version as the product has written it
 */
export async function expectRecorded(
  expect: ExpectStatic,
  format: string,
  version: unknown,
  lines: Iterable<string>,
): Promise<void> {
  expect(String(version), `the version of ${format}`).toMatch(/\d/);
  const name = `${format}@${version}`.replace(/\s/g, '-');
  const file = join(ROOT, 'dev/release/bytes/recorded', `${name}.txt`);
  const text = [...lines].map((line) => `${line}\n`).join('');
  if (!existsSync(file)) return await expect(text).toMatchFileSnapshot(file);
  const advice =
    `The bytes of "${format}" have changed, and its version is still ${version}. Undo the ` +
    'change, or give the format a new version: the last release must still read what is written ' +
    '(docs/stability.md). Only if no format has changed, but the input of this test, delete ' +
    `${relative(ROOT, file)}, run it again, and run dev/release/upgrade.`;
  expect.soft(text, advice).toBe(readFileSync(file, 'utf8'));
}
