import { isNodeJS } from './is-node-js.ts';
import { RaftError } from './raft-error.ts';

/**
 * The version in `engines`, which npm does not enforce. Before it, `JSON.parse` can return another
 * object's key in place of one that has an escape (nodejs/node#63785), so servers silently diverge.
 */
export const OLDEST_NODE = '26.12.1';

function rank(version: string): number {
  return version.split('.', 3).reduce((sum, part) => sum * 1000 + Number.parseInt(part, 10), 0);
}

/** Throws `ERR_UNSUPPORTED_PLATFORM` on a Node.js that is too old. Other runtimes pass. */
export function checkNodeVersion(): void {
  // A browser bundle's stand-in for `process` can claim any version, but lacks the tag.
  if (!isNodeJS() || Reflect.get(globalThis.process, Symbol.toStringTag) !== 'process') return;
  const { node } = globalThis.process.versions;
  if (rank(node) >= rank(OLDEST_NODE)) return;
  throw new RaftError(
    'ERR_UNSUPPORTED_PLATFORM',
    `quorate requires Node.js 26 (${OLDEST_NODE} or later), but this is Node.js ${node}: upgrade Node.js`,
  );
}
