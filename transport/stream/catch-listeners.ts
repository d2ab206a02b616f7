import type { EventEmitter } from 'node:events';
import { asError } from '../../raft/errors.ts';

/**
 * Gives what a listener of `emitter` throws to `caught`: otherwise it would end the process. This
 * includes Node's own listeners, which read a peer's certificate, and those that are added later.
 */
export function catchListeners(emitter: EventEmitter, caught: (error: Error) => void): void {
  const emit = emitter.emit.bind(emitter);
  emitter.emit = (event, ...values) => {
    try {
      return emit(event, ...values);
    } catch (thrown) {
      caught(asError(thrown));
      return true;
    }
  };
}
