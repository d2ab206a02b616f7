/** Tells a server that is listed under an alias, such as its host name, why it cannot lead. */

import type { ServerAddress } from '../../../index.ts';
import { hasCode } from '../../../raft/internal.ts';
import { identify } from '../call-once.ts';
import type { LocalServer } from '../local-server.ts';
import type { RollCall } from './roll-call.ts';

/** How long the voters get to start and elect a leader, which then lists the advertised address. */
const PATIENCE_MS = 15_000;

/**
 * Returns a function to call after each failed attempt to join. It warns once if the listed address
 * leads to this server. That proves nothing to the others: a copy may have its own hosts file.
 */
export function newAliasWarning(local: LocalServer, rollCall: RollCall): (error: Error) => void {
  const { raft, address, clock, closing, logger } = local;
  const patientUntilMs = clock.monotonicMs() + PATIENCE_MS;
  let checked: ServerAddress | null = null;
  return (error) => {
    const isStuck = hasCode(error, 'ERR_UNSUPPORTED_PROTOCOL') || rollCall.hasEmptyVoter;
    if (!isStuck && clock.monotonicMs() < patientUntilMs) return;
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
