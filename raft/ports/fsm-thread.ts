/** What a node needs to know about an FSM that runs in another thread; see `newWorkerFSM`. */
export interface FSMThread {
  /** Reserves the FSM for one node. Throws if it has failed, is closed or was reserved before. */
  claim(): void;
  /** Calls `listener` once, when the thread fails or the FSM is closed. */
  onFailure(listener: (error: Error) => void): void;
  /** Drops the commands that have not started. Their batches reject with `ERR_RAFT_SHUTDOWN`. */
  stop(): void;
  /** Closes the FSM, and ends the thread. */
  close(): Promise<void>;
  /** Ends the thread without waiting for the FSM. */
  terminate(): void;
}
