import type { Effects } from './effect.ts';
import type { Input, MainInput, Now, PeerInput } from './input.ts';
import type { NodeState } from './node-state.ts';

/** Selects an input type by kind. */
export type InputOf<K extends Input['kind']> = Extract<Input, { readonly kind: K }>;

/** A handler for one kind of main-lane input. */
export type Rule<K extends MainInput['kind']> = (
  node: NodeState,
  input: InputOf<K>,
  now: Now,
  out: Effects,
) => void;

/** A handler for one kind of peer-lane input. */
export type PeerRule<K extends PeerInput['kind']> = (
  node: NodeState,
  input: InputOf<K>,
  out: Effects,
) => void;
