// Waits on the main thread for a change in a worker FSM. Pass `fsm` to newRaft. A request handler
// can call `await waitFor('mode', (mode) => mode !== lastSeen, AbortSignal.timeout(30_000))`.
//
// - A waiter sees the latest value, not every value. It can miss one that is quickly overwritten.
// - The read is local, so it works on followers but can be stale, for example while a restarted
//   server replays its log. On the leader, await `raft.readIndex()` first to rule out older values.
// - A waiter rejects with the signal's reason after an abort, once its current read has finished.
//   It rejects with ERR_FSM_WORKER when the node shuts down or the thread fails.
// - Every change makes every waiter read again. If there are many waiters, post the key and wake
//   only its waiters. A restore must still wake them all.
import { MessageChannel } from 'node:worker_threads';
import { newWorkerFSM } from 'quorate/worker';

export async function openSettings() {
  const { port1, port2 } = new MessageChannel();
  const url = new URL('./settings-fsm.js', import.meta.url);
  // A port cannot be cloned, so it is transferred.
  const fsm = await newWorkerFSM(url, { changes: port2 }, { transfer: [port2] });

  const waiters = new Set();
  function wakeAll() {
    for (const wake of waiters) wake();
    waiters.clear();
  }
  port1.on('message', wakeAll);
  port1.on('close', wakeAll); // the thread has ended, so each waiter's next call rejects

  /** Resolves with the value of `key` once `isWanted(value)` is true. */
  async function waitFor(key, isWanted, signal) {
    for (;;) {
      signal.throwIfAborted();
      // Subscribe before reading. Otherwise, a change during the read would be missed.
      const { promise: woken, resolve: wake } = Promise.withResolvers();
      waiters.add(wake);
      signal.addEventListener('abort', wake);
      try {
        const value = await fsm.call('get', key);
        if (isWanted(value)) return value;
        await woken;
      } finally {
        waiters.delete(wake);
        signal.removeEventListener('abort', wake);
      }
    }
  }

  return { fsm, waitFor };
}
