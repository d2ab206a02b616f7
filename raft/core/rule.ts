import type { Effects } from './effect.ts';
import type { Input, MainInput, Now, PeerInput } from './input.ts';
import type { NodeState } from './node-state.ts';

/** The input of one kind. */
export type InputOf<K extends Input['kind']> = Extract<Input, { readonly kind: K }>;

/** What a node does on one kind of input of the main lane. */
export type Rule<K extends MainInput['kind']> = (
  node: NodeState,
  input: InputOf<K>,
  now: Now,
  out: Effects,
) => void;

/** The same for an input of a peer's lane. */
export type PeerRule<K extends PeerInput['kind']> = (
  node: NodeState,
  input: InputOf<K>,
  out: Effects,
) => void;
