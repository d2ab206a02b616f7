import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { readBytes, type StableStore } from '../../raft/ports/stable.ts';

const KEY_CLUSTER_NAME = utf8('ClusterName');

/** True for a text that the option `cluster` may have. */
export function isClusterName(text: string): boolean {
  return /^[\w.:/-]{1,128}$/.test(text);
}

/**
 * Stores the name of the cluster, if the store has none. Rejects with `ERR_INVALID_CONFIG` if it
 * has another one.
 *
 * @param name '' for a replica that was started without a name
 */
export async function keepClusterName(stable: StableStore, name: string): Promise<void> {
  const stored = utf8ToString(await readBytes(stable, KEY_CLUSTER_NAME));
  if (stored === name) return;
  if (stored === '') return await stable.set(KEY_CLUSTER_NAME, utf8(name));
  const got = name === '' ? 'none' : `"${name}"`;
  throw new RaftError(
    'ERR_INVALID_CONFIG',
    `expected cluster "${stored}", to which the data of this replica belongs, got ${got}: ` +
      `start it with cluster: '${stored}', or with an empty directory`,
  );
}
