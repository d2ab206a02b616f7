import type * as searches from './run-seed.ts';

/** A deliberate bug, introduced by a single source edit. */
export interface Mutant {
  readonly name: string;
  /** What goes wrong. */
  readonly title: string;
  /** The file to mutate, relative to the repository root. */
  readonly file: string;
  /** Text that is in the file exactly once. */
  readonly find: string;
  /** The replacement text. It is not type-checked. */
  readonly replace: string;
  /** The simulator that should detect the mutant. */
  readonly search: keyof typeof searches;
  /** A test file that the mutant must fail. It runs if the simulator misses the mutant. */
  readonly test: string;
}

/** Returns the mutated source. @throws Error unless `find` occurs exactly once */
export function applyMutant(source: string, { name, file, find, replace }: Mutant): string {
  const parts = source.split(find);
  if (parts.length === 2) return parts.join(replace);
  throw new Error(`${name} no longer applies: ${file} has ${parts.length - 1} matches of: ${find}`);
}

const BROKEN_EDIT = /ReferenceError|is not (defined|a function|a constructor)|Cannot read prop/;

/** Whether a failure comes from an outdated edit rather than from the intended bug. */
export function isBrokenEdit(failure: string): boolean {
  return BROKEN_EDIT.test(failure);
}
