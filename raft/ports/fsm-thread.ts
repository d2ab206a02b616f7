import type { FSM } from './fsm.ts';

/** What a node needs to know about an FSM that runs in another thread; see `newWorkerFSM`. */
export interface FSMThread {
  /** Why the FSM can no longer be used, or `null` while it can. */
  readonly failure: Error | null;
  /** Calls `listener` once, when the thread stops or the FSM is closed. */
  onFailure(listener: (error: Error) => void): void;
  /** Closes the FSM, and ends the thread. */
  close(): Promise<void>;
}

const threads = new WeakMap<object, FSMThread>();

/** Makes the node that runs `fsm` watch `thread`, and close it at shutdown. */
export function setFSMThread(fsm: FSM, thread: FSMThread): void {
  threads.set(fsm, thread);
}

/** Returns the thread of `fsm`, or `null` if it runs inline. */
export function fsmThreadOf(fsm: unknown): FSMThread | null {
  return threads.get(Object(fsm)) ?? null;
}
