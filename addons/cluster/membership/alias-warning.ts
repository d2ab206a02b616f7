/** Tells a server that is listed under an alias, such as its host name, why it cannot lead. */

import type { ServerAddress } from '../../../index.ts';
import { identify } from '../call-once.ts';
import type { LocalServer } from '../local-server.ts';

/**
 * Returns a function to call after each failed attempt to join. It warns once if the listed address
 * leads to this server. That proves nothing to the others: a copy may have its own hosts file.
 */
export function newAliasWarning(local: LocalServer): () => void {
  const { raft, address, closing, logger } = local;
  let checked: ServerAddress | null = null;
  return () => {
    const listed = raft.access.moves.listedElsewhere();
    if (listed === null || listed === checked) return;
    checked = listed;
    identify(local, listed, closing).then(
      (there) => {
        if (there.address !== address || raft.access.moves.listedElsewhere() !== listed) return;
        logger.warn(
          { address, listed },
          'this server cannot start an election, because it does not advertise its listed ' +
            'address: unless it is a copy, restart it with that as its advertised address',
        );
      },
      () => {}, // it has moved
    );
  };
}
