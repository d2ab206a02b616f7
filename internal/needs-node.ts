import { RaftError } from './raft-error.ts';

/** Returns a function or class that fails when it is used. @__NO_SIDE_EFFECTS__ */
export function needsNode(name: string, instead: string): () => never {
  return function unavailable() {
    throw new RaftError('ERR_NEEDS_NODE', `${name} needs Node.js; in a page, use ${instead}`);
  };
}
