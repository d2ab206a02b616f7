import { isPrivateStream } from '../../../internal/memory/ownership.ts';
import type { FSMCapabilities } from '../../fsm-capabilities.ts';
import { TAKES_POOLED_LOGS } from '../../ports/pooled-log.ts';
import type { NodeDependencies } from './node-dependencies.ts';

/**
 * Decides whether a node keeps commands in reused blocks, and if so, tells its transport. It does
 * only if the store, the transport and the FSM's copy can all read a block, because a plain entry
 * for any of them would cost one more copy.
 */
export function startPooling(dependencies: NodeDependencies, fsm: FSMCapabilities): boolean {
  const { logs, trans, forcesPooling = false } = dependencies;
  const isFSMCopied = !fsm.sharesEntries && fsm.thread === null;
  const saves = isFSMCopied && TAKES_POOLED_LOGS.has(logs.storeLogs) && isPrivateStream(trans);
  return (saves || forcesPooling) && trans.poolEntries?.() === true;
}
