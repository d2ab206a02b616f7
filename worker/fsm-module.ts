import { describe, invalidArgument } from '../internal/checks.ts';
import { checkComponents } from '../raft/arguments.ts';
import { asError } from '../raft/errors.ts';
import { isDurableStorage } from '../raft/ports/durable-fsm.ts';
import type { FSM } from '../raft/ports/fsm.ts';

/** Everything needed to create any number of equal FSMs, in any thread. */
export interface FSMModule {
  readonly url: string;
  /** The factory's argument as JSON, or `undefined` if it has none. */
  readonly argumentJSON: string | undefined;
}

/** Besides a `SyntaxError`, Node reports these for TypeScript source that needs a loader. */
const LOADER_ERROR_CODES = [
  'ERR_MODULE_NOT_FOUND',
  'ERR_UNKNOWN_FILE_EXTENSION',
  'ERR_UNSUPPORTED_DIR_IMPORT',
];

/**
 * Points to a loader module that the user can add. Registering tsx automatically would change how
 * the application loads all its modules, depending on what happens to be installed.
 */
function rethrowWithRemedy(thrown: unknown): never {
  const { name, code } = Object(thrown);
  if (name !== 'SyntaxError' && !LOADER_ERROR_CODES.includes(code)) throw thrown;
  throw new Error(
    `${asError(thrown).message}. If the FSM is written in TypeScript, pass the compiled file, or ` +
      'a JavaScript module that registers tsx and then imports the FSM ' +
      '(see docs/guides/worker-snapshots.md#typescript-test-runners-and-bundlers)',
    { cause: thrown },
  );
}

/** Imports the user's module, and returns a function that creates and validates an FSM. */
export async function importFactory<T extends FSM>(
  url: string,
): Promise<(argument: unknown) => Promise<T>> {
  const exports = await import(/* webpackIgnore: true */ /* @vite-ignore */ url).catch(
    rethrowWithRemedy,
  );
  // The default export of a module that was compiled to CommonJS is nested one level deeper.
  const factory: unknown = exports.default?.default ?? exports.default;
  if (typeof factory !== 'function') {
    throw invalidArgument(
      `the default export must be a function that returns a new FSM, got ${describe(factory)}`,
    );
  }
  const created = new WeakSet<FSM>();
  return async (argument) => {
    const fsm: T = await factory(argument);
    if (isDurableStorage(fsm)) {
      throw invalidArgument(
        'the factory returned a DurableFSM, which cannot be used with a worker thread',
      );
    }
    checkComponents({ fsm });
    if (created.has(fsm)) {
      throw invalidArgument('the factory returned the same FSM twice; it must create a new one');
    }
    created.add(fsm);
    return fsm;
  };
}

/** Like {@link importFactory}, but gives each FSM its own copy of the module's argument. */
export async function importModule<T extends FSM>({
  url,
  argumentJSON,
}: FSMModule): Promise<() => Promise<T>> {
  const create = await importFactory<T>(url);
  return () => create(argumentJSON === undefined ? undefined : JSON.parse(argumentJSON));
}
