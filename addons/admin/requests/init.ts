import { readNothing } from './bodies.ts';
import { adminRequest } from './request.ts';

/** How long a server waits for the others when it handles {@link INIT}. */
export const INIT_TIMEOUT_MS = 10_000;

/** Asks an empty replica, or an empty node with `serveCluster`, to create a cluster. */
export const INIT = adminRequest(44, 'init', readNothing, readNothing);
