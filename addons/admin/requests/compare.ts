import { previewText } from '../../../internal/text.ts';
import {
  assertBoolean,
  assertFiniteNumber,
  assertNonEmptyString,
  assertString,
  listOf,
  objectOf,
  optional,
  orNull,
} from '../../../internal/validators.ts';
import {
  barrierMarker,
  type ComparisonProgress,
  type Comparisons,
} from '../compare/comparisons.ts';
import type { Digest, HashedItem, MachineDigest } from '../compare/digest.ts';
import { readNothing, readPrintable } from './bodies.ts';
import {
  type AdminTarget,
  adminRequest,
  createHandler,
  type Handler,
  requireNode,
} from './request.ts';

const MAX_FAILURE_LENGTH = 500;

/** The name is sent back in {@link BUCKET}, so it is read unchanged. */
const readMachine = objectOf<MachineDigest>({
  name: assertString,
  count: assertFiniteNumber,
  sums: listOf(assertFiniteNumber),
  order: assertFiniteNumber,
});

const readDigest = objectOf<Digest>({
  bytes: orNull(assertFiniteNumber),
  unshared: optional(assertFiniteNumber),
  machines: listOf(readMachine),
});
const readItem = objectOf<HashedItem>({
  hash: assertFiniteNumber,
  text: readPrintable,
  count: assertFiniteNumber,
});

/** Opens a comparison under a random name. */
export const OPEN_COMPARISON = adminRequest(
  61,
  'open a comparison',
  assertNonEmptyString,
  readNothing,
);

/** Asks the leader to append a comparison's barrier. Returns the barrier index. */
export const MARK_COMPARISON = adminRequest(
  62,
  'mark a comparison',
  assertNonEmptyString,
  assertFiniteNumber,
);

/** Polls for the state hashes at the given barrier index, without blocking. */
export const DIGEST = adminRequest(
  63,
  'digest',
  objectOf({ name: assertNonEmptyString, index: assertFiniteNumber }),
  objectOf<ComparisonProgress>({
    digest: orNull(readDigest),
    failure: orNull(readPrintable),
    isBusy: assertBoolean,
  }),
);

/** Requests the items of one bucket. Returns `null` if the server cannot list them. */
export const BUCKET = adminRequest(
  64,
  'bucket',
  objectOf({ name: assertNonEmptyString, machine: assertString, bucket: assertFiniteNumber }),
  orNull(listOf(readItem)),
);

/** Releases a comparison's resources. */
export const CLOSE_COMPARISON = adminRequest(
  65,
  'close a comparison',
  assertNonEmptyString,
  readNothing,
);

/** Creates the handlers for state comparison. */
export function compareHandlers(target: AdminTarget, comparisons: Comparisons): Handler[] {
  return [
    createHandler(OPEN_COMPARISON, (name) => {
      comparisons.open(requireNode(target), name);
      return null;
    }),
    createHandler(MARK_COMPARISON, (name) =>
      requireNode(target).access.barrier(barrierMarker(name)),
    ),
    createHandler(DIGEST, ({ name, index }) => {
      const { failure, ...progress } = comparisons.progress(name, index);
      return { ...progress, failure: failure && previewText(failure, MAX_FAILURE_LENGTH) };
    }),
    createHandler(BUCKET, ({ name, machine, bucket }) =>
      comparisons.itemsOf(name, machine, bucket),
    ),
    createHandler(CLOSE_COMPARISON, (name) => {
      comparisons.end(name);
      return null;
    }),
  ];
}
