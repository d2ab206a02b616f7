import type { SimulationOptions } from '../sim/raft/run-options.ts';

/** One change of one file. */
export interface Edit {
  /** From the root of the repository. */
  readonly file: string;
  /** Text that is in the file exactly once. */
  readonly find: string;
  readonly replace: string;
}

/** How a bug gets into the code: by one edit, or by several. */
export type Planting = Edit | { readonly edits: readonly Edit[] };

export function editsOf(planting: Planting): readonly Edit[] {
  return 'edits' in planting ? planting.edits : [planting];
}

/** A bug planted on purpose: the code as it would be if one rule had been forgotten. */
export type Mutant = Planting & {
  /** What reports call it. */
  readonly name: string;
  /** The number of the rule in `docs/maintainers/rules.md` that it breaks, if it breaks one of them. */
  readonly rule?: number;
  /** What goes wrong, in one sentence. */
  readonly title: string;
  /** The run in which the bug shows, if it needs a special one; the seed is added. */
  readonly run?: Omit<SimulationOptions, 'seed'>;
  /** Seeds 1 to this are tried. */
  readonly seeds: number;
};
