import { isMainThread } from 'node:worker_threads';
import type { FSMSnapshot } from '../../../raft/ports/fsm.ts';
import { State } from './state.ts';

/** Throws on the main thread, so every successful snapshot comes from the snapshot worker. */
class WorkerState extends State {
  override snapshot(): FSMSnapshot {
    if (isMainThread) throw new Error('the snapshot fell back to the main thread');
    return super.snapshot();
  }
}

/** The FSM factory for `--fsm worker` and `--fsm worker-fsm`. */
export default (): State => new WorkerState();
