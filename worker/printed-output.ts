/**
 * Forwards what a worker thread prints. Node sends a thread's output one write at a time, and waits
 * for an acknowledgment, so the last lines before a crash would be lost.
 */
import process from 'node:process';
import { MessageChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads';

const STREAMS = ['stdout', 'stderr'] as const;

interface Printed {
  readonly stream: (typeof STREAMS)[number];
  readonly bytes: Uint8Array;
}

/** Makes this worker thread send its output to a {@link PrintedOutput} without buffering it. */
export function forwardOutput(port: MessagePort): void {
  for (const stream of STREAMS) {
    process[stream]._writev = (chunks, done) => {
      for (const { chunk, encoding } of chunks) {
        const bytes = new Uint8Array(Buffer.from(chunk, encoding));
        port.postMessage({ stream, bytes } satisfies Printed, [bytes.buffer]);
      }
      done();
    };
  }
}

function print({ stream, bytes }: Printed): void {
  process[stream].write(bytes);
}

/** Writes a worker thread's output to the output of this thread. */
export class PrintedOutput {
  /** The port to pass to {@link forwardOutput}. */
  readonly threadPort: MessagePort;
  readonly #port: MessagePort;

  constructor() {
    ({ port1: this.#port, port2: this.threadPort } = new MessageChannel());
    this.#port.on('message', print).unref();
  }

  /** Prints what has arrived, before the application can react to a result by exiting. */
  flush(): void {
    for (
      let next = receiveMessageOnPort(this.#port);
      next;
      next = receiveMessageOnPort(this.#port)
    ) {
      print(next.message);
    }
  }

  close(): void {
    this.flush();
    this.#port.close();
  }
}
