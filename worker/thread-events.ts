/** Forwards what happens in a worker thread outside of any request: output and uncaught errors. */
import process from 'node:process';
import { MessageChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { asError } from '../raft/errors.ts';
import { decodeValue, type EncodedValue, encodeValue } from './cloned-values.ts';

const STREAMS = ['stdout', 'stderr'] as const;

type ThreadEvent =
  | { readonly stream: (typeof STREAMS)[number]; readonly bytes: Uint8Array }
  | { readonly uncaught: EncodedValue };

/**
 * Makes this thread send its output without buffering it. Node sends a thread's output one write at
 * a time, and waits for an acknowledgment, so the last lines before a crash would be lost.
 */
export function forwardOutput(port: MessagePort): void {
  for (const stream of STREAMS) {
    process[stream]._writev = (chunks, done) => {
      for (const { chunk, encoding } of chunks) {
        const bytes = new Uint8Array(Buffer.from(chunk, encoding));
        port.postMessage({ stream, bytes } satisfies ThreadEvent, [bytes.buffer]);
      }
      done();
    };
  }
  // pino uses process.stdout only if its `write` has been replaced. Otherwise it writes to the file
  // descriptor through a buffer, which it does not flush when a worker thread exits.
  process.stdout.write = process.stdout.write.bind(process.stdout);
}

/**
 * Makes this thread report uncaught errors instead of exiting. A thread that exits during a native
 * operation, such as an lmdb transaction, can crash the whole process.
 */
export function forwardUncaughtErrors(port: MessagePort, onError: (error: Error) => void): void {
  process.on('uncaughtException', (thrown) => {
    const error = asError(thrown);
    onError(error);
    port.postMessage({ uncaught: encodeValue(error) } satisfies ThreadEvent);
  });
}

/** Receives the events of a worker thread on the main thread, and prints its output. */
export class ThreadEvents {
  /** The port to pass to {@link forwardOutput} and {@link forwardUncaughtErrors}. */
  readonly threadPort: MessagePort;
  readonly #port: MessagePort;
  readonly #onUncaught: (error: Error) => void;

  constructor(onUncaught: (error: Error) => void) {
    this.#onUncaught = onUncaught;
    ({ port1: this.#port, port2: this.threadPort } = new MessageChannel());
    this.#port.on('message', (event) => this.#handle(event)).unref();
  }

  /** Handles what has arrived, before the application can react to a result by exiting. */
  flush(): void {
    for (
      let next = receiveMessageOnPort(this.#port);
      next;
      next = receiveMessageOnPort(this.#port)
    ) {
      this.#handle(next.message);
    }
  }

  close(): void {
    this.flush();
    this.#port.close();
  }

  #handle(event: ThreadEvent): void {
    if ('uncaught' in event) this.#onUncaught(asError(decodeValue(event.uncaught)));
    else process[event.stream].write(event.bytes);
  }
}
