import { isPromiseLike } from '../../internal/deferred.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { checkParts } from '../../raft/arguments.ts';
import { decodeConfiguration } from '../../raft/configuration-codec.ts';
import { isDurable } from '../../raft/ports/durable-fsm.ts';
import {
  checkResponses,
  type FSM,
  isBatchingFSM,
  isConfigurationStore,
} from '../../raft/ports/fsm.ts';
import { copyCommand, type Log, LogType, type MaybePromise } from '../../raft/ports/log.ts';

/** Passes a command or a configuration to the method that a node would call; gives its result. */
export function applyEntry(fsm: FSM, log: Log): unknown {
  if (isBatchingFSM(fsm)) {
    return afterwards(fsm.applyBatch([log]), (results) => {
      checkResponses([log], results);
      return results[0];
    });
  }
  if (log.type === LogType.LogCommand) return fsm.apply(log);
  if (!isConfigurationStore(fsm)) return undefined;
  return fsm.storeConfiguration(log.index, decodeConfiguration(copyCommand(log.data)));
}

/** Calls `next` with the value: at once, unless it is a promise. */
export function afterwards<T, U>(value: MaybePromise<T>, next: (value: T) => U): MaybePromise<U> {
  return isPromiseLike(value) ? Promise.resolve(value).then(next) : next(value);
}

/** Throws unless `fsm` is a state machine in memory: a fake node has no log that a position names. */
export function checkFSM(fsm: FSM): void {
  checkParts({ fsm });
  if (!isDurable(fsm)) return;
  const text = 'expected a state machine in memory for a fake node, got a durable one';
  throw new RaftError('ERR_INVALID_ARGUMENT', `${text}: use makeClusterCustom with makeFSMFunc`);
}
