import { MessageChannel, type MessagePort } from 'node:worker_threads';

/** More snapshots than a store usually retains. A late write to an older one goes unreported. */
const MAX_PORTS = 8;

/**
 * Lets a worker thread report a write that `persist` makes after it has returned. The task and its
 * streams have ended by then, so each snapshot has a port that outlives them.
 */
export class LateWritePorts {
  readonly #ports: MessagePort[] = [];

  /** @param threadStopped closes every port */
  constructor(threadStopped: Promise<unknown>) {
    void threadStopped.then(() => {
      for (const port of this.#ports.splice(0)) port.close();
    });
  }

  /** Returns the port to transfer to the thread. Any message on it calls `onLateWrite`. */
  open(onLateWrite: () => void = () => {}): MessagePort {
    const { port1: port, port2: threadPort } = new MessageChannel();
    port.on('message', onLateWrite).unref();
    if (this.#ports.push(port) > MAX_PORTS) this.#ports.shift()?.close();
    return threadPort;
  }
}

/** Returns the function with which the thread reports a late write on its port. */
export function lateWriteSender(port: MessagePort): () => void {
  return () => port.postMessage(null);
}
