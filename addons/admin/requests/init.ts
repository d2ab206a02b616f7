import type { LeaderInfo } from '../../../index.ts';
import { listOf, objectOf, orNull } from '../../../internal/validators.ts';
import { readID, readNothing, readPrintable } from './bodies.ts';
import { adminRequest } from './request.ts';

/** How long a server waits for the others when it handles {@link INIT}. */
export const INIT_TIMEOUT_MS = 10_000;

const readServers = listOf(objectOf<LeaderInfo>({ id: readID, address: readPrintable }));

/**
 * Asks an empty replica, or an empty node with `serveCluster`, to create a cluster. The result lists
 * the other servers that it found to be empty. Release 2.0.0 returns `null`.
 */
export const INIT = adminRequest<null, readonly LeaderInfo[] | null>(
  44,
  'init',
  readNothing,
  orNull(readServers),
);
