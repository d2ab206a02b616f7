import type { Effects } from './effect.ts';
import type { Input, MainInput, Now, PeerInput } from './input.ts';
import type { NodeState } from './node-state.ts';

/** Selects an input type by kind. */
export type InputOf<K extends Input['kind']> = Extract<Input, { readonly kind: K }>;

/** A handler for one kind of main-loop input. */
export type Handler<K extends MainInput['kind']> = (
  node: NodeState,
  input: InputOf<K>,
  now: Now,
  out: Effects,
) => void;

/** A handler for one kind of peer-loop input. */
export type PeerHandler<K extends PeerInput['kind']> = (
  node: NodeState,
  input: InputOf<K>,
  out: Effects,
) => void;
