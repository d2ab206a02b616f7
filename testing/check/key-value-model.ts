import type { Operation, SequentialModel } from './history.ts';

/** What a client may ask of a key-value store of texts. */
export type KeyValueInput = {
  /** The key that is read or written. */
  readonly key: string;
} & (
  | {
      /** `append` adds to the end of what is there. */
      readonly op: 'set' | 'append';
      /** What is written. */
      readonly value: string;
    }
  | {
      /** Compare and set. */
      readonly op: 'cas';
      /** What must be there; `null` stands for no value. */
      readonly from: string | null;
      /** What is there afterwards. */
      readonly to: string;
    }
  | {
      /** Reads the value, or removes it. */
      readonly op: 'get' | 'delete';
    }
);

/**
 * What the store answered: `get` the value, `null` when there is none; `set` and `delete` the value
 * that was there before; `append` the value that is there now; `cas` whether it wrote.
 * `undefined` says only that it is done.
 */
export type KeyValueOutput = string | null | boolean | undefined;

/** An operation of a history on a key-value store. */
export type KeyValueOperation = Operation<KeyValueInput, KeyValueOutput>;

function run(
  value: string | null,
  input: KeyValueInput,
): { readonly state: string | null; readonly output: KeyValueOutput } {
  switch (input.op) {
    case 'set':
      return { state: input.value, output: value };
    case 'append': {
      const longer = (value ?? '') + input.value;
      return { state: longer, output: longer };
    }
    case 'cas': {
      const isEqual = value === input.from;
      return { state: isEqual ? input.to : value, output: isEqual };
    }
    case 'delete':
      return { state: null, output: value };
    case 'get':
      return { state: value, output: value };
  }
}

/** A key-value store of texts, empty at first; every key is a part of its own. */
export const keyValueModel: SequentialModel<string | null, KeyValueInput, KeyValueOutput> = {
  initial: null,
  step(value, input) {
    const { state, output } = run(value, input);
    return { state, accepts: (observed) => observed === undefined || observed === output };
  },
  describe: (value) => JSON.stringify(value),
  readsOnly: (input) => input.op === 'get',
  partOf: (input) => input.key,
};
