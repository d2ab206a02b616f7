import { hasMethod } from '../../internal/type-guards.ts';
import { throwIfError } from '../errors.ts';
import { capabilitiesOf, declareCapabilities } from '../fsm-capabilities.ts';
import { type DurableFSM, isDurableStorage } from '../ports/durable-fsm.ts';
import { type BatchingFSM, checkResponses, type FSM } from '../ports/fsm.ts';
import { type Log, LogType } from '../ports/log.ts';
import { isItemized } from '../typed/state-item.ts';
import { Database } from './database.ts';

/**
 * The adapter of each durable FSM. Reusing the same adapter lets a node detect that another node is
 * still using the FSM.
 */
const adapters = new WeakMap<DurableFSM, FSM>();

/** Wraps a durable FSM in an `FSM` adapter; returns any other FSM unchanged. */
export function runnableFSM(fsm: FSM | DurableFSM): FSM {
  if (!isDurableStorage(fsm)) return fsm;
  return adapters.getOrInsertComputed(fsm, () => newDatabaseFSM(fsm));
}

/** Creates an FSM whose entire state is one database. */
function newDatabaseFSM(fsm: DurableFSM): BatchingFSM {
  const database = new Database('', fsm);
  async function applyBatch(logs: readonly Log[]): Promise<readonly unknown[]> {
    const isNew = logs.map((log) => log.type === LogType.LogCommand && log.index > database.index);
    const commands = logs.filter((_, at) => isNew[at]);
    const last = commands.at(-1);
    if (last === undefined) return logs.map(() => undefined);
    const results = await database.commit(last, (at) => fsm.applyBatch([...commands], at));
    checkResponses(commands, results);
    const next = results.values();
    return isNew.map((wasApplied) => (wasApplied ? next.next().value : undefined));
  }
  const adapter: BatchingFSM = {
    applyBatch,
    apply: async (log) => (await applyBatch([log]))[0],
    snapshot: () => ({ persist() {}, release() {} }),
    async restore(reader) {
      for await (const { length } of reader) {
        if (length > 0)
          throw new Error('a Raft node cannot restore a checkpoint that a replica wrote');
      }
    },
    ...(hasMethod(fsm, 'checkCommand') && { checkCommand: fsm.checkCommand?.bind(fsm) }),
    ...(isItemized(fsm) && { stateItemsIn: fsm.stateItemsIn.bind(fsm) }),
  };
  declareCapabilities(adapter, {
    slicer: capabilitiesOf(fsm).slicer,
    dropsConfigurations: true,
    databases: {
      all: [database],
      used: () => [database],
      maxBytes: () => null,
      snapshot: () => fsm.snapshot(),
      async stage(reader) {
        throwIfError(await fsm.stage(reader));
        return [];
      },
      swapped() {},
    },
  });
  return adapter;
}
