/**
 * Sets or deletes one key of a `ReplicatedMap`.
 *
 * @experimental
 */
export type MapWrite<K, V> =
  | {
      /** Sets the key to this value, which must not be `undefined`. */
      readonly set: readonly [key: K, value: V];
      /**
       * The time to live in milliseconds, greater than 0. The key never expires early, and
       * typically expires about a second late. The clock pauses while there is no leader. Default:
       * no expiry.
       */
      readonly ttl?: number | undefined;
      /** Cannot be combined with `set`. */
      readonly delete?: undefined;
    }
  | {
      /** Removes this key, if present. */
      readonly delete: K;
      /** Cannot be combined with `delete`. */
      readonly set?: undefined;
      /** Cannot be combined with `delete`. */
      readonly ttl?: undefined;
    };

/**
 * A single-key command for a `ReplicatedMap`. Its result is the key's previous value.
 *
 * @experimental
 */
export type MapCommand<K, V> = MapWrite<K, V> & {
  /**
   * Makes the write a compare-and-set: the key must have this value, or be absent for `undefined`.
   * On a mismatch, nothing changes and `apply` rejects with `ERR_VALUE_MISMATCH`.
   */
  readonly expected?: V | undefined;
};

/**
 * A condition of a {@link MapTransaction}. With both `revision` and `value`, both must hold.
 *
 * @experimental
 */
export type MapCheck<K, V> =
  | {
      /** The key to check. */
      readonly key: K;
      /** The revision that the key must have; 0 if it must be absent. */
      readonly revision: number;
    }
  | {
      /** The key to check. */
      readonly key: K;
      /** The value that the key must have; `undefined` if it must be absent. */
      readonly value: V | undefined;
    };

/**
 * A command that checks several keys of a `ReplicatedMap`, and applies its changes atomically.
 *
 * @experimental
 */
export interface MapTransaction<K, V> {
  /** At most 1,000 conditions, evaluated before any change is made. Default: none. */
  readonly checks?: readonly MapCheck<K, V>[] | undefined;
  /** At most 1,000 changes, each to a different key. */
  readonly changes: readonly MapWrite<K, V>[];
}

/**
 * The result of a {@link MapTransaction}.
 *
 * @experimental
 */
export type TransactionResult<K> =
  | {
      /** All checks passed, and all changes were made. */
      readonly ok: true;
      /** The revision of every key that was set. */
      readonly revision: number;
    }
  | {
      /** A check failed, and nothing has changed. */
      readonly ok: false;
      /** The key of each check that failed, in the order of the checks. */
      readonly failed: K[];
    };
