import {
  assertNonEmptyString,
  assertString,
  listOf,
  objectOf,
} from '../../../internal/validators.ts';
import { readNothing } from './bodies.ts';
import { adminRequest } from './request.ts';

/** How long a server waits for a leader when it handles {@link NAME_GONE}. */
export const GONE_TIMEOUT_MS = 20_000;

const readGone = objectOf({ clusterID: assertString, ids: listOf(assertNonEmptyString) });

/**
 * Lets the voters that have moved elect a leader without those in `ids`, which stay members.
 * Responds once the new addresses are committed.
 */
export const NAME_GONE = adminRequest(77, 'name the voters that are gone', readGone, readNothing);
