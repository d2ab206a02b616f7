import { throwInvalid } from '../../internal/checks.ts';
import { hasMethod } from '../../internal/type-guards.ts';
import type { Observation, ObservationSink } from '../node.ts';
import type { ObservationData } from '../observation.ts';

function deliver(sink: ObservationSink, observation: Observation): Promise<void> | undefined {
  try {
    return sink.observe(observation)?.catch(() => {});
  } catch {
    return undefined;
  }
}

/** The observers of one node. */
export class Observers {
  readonly #sinks = new Set<ObservationSink>();
  /** The last role and the last leader that were observed, by kind. */
  readonly #last = new Map<ObservationData['kind'], string>();

  /** Adds an observer unless it is already registered. Throws `ERR_INVALID_ARGUMENT` if invalid. */
  register(observer: ObservationSink): void {
    if (!hasMethod(observer, 'observe')) {
      throwInvalid(
        'observer',
        'the result of newObserver(), or an object with observe()',
        observer,
      );
    }
    this.#sinks.add(observer);
  }

  /** Removes an observer, if it is registered. */
  deregister(observer: ObservationSink): void {
    this.#sinks.delete(observer);
  }

  /**
   * Notifies every observer. Returns a promise, which never rejects, if one of them blocks. Errors
   * of observers are ignored: they must not affect the node.
   */
  notify(observation: Observation): Promise<void> | undefined {
    if (this.#isDuplicate(observation.data)) return undefined;
    const waiting: Promise<void>[] = [];
    for (const sink of this.#sinks) {
      const delivery = deliver(sink, observation);
      if (delivery !== undefined) waiting.push(delivery);
    }
    return waiting.length === 0 ? undefined : Promise.all(waiting).then(() => undefined);
  }

  /** Detects duplicates: a step-down is announced early, and then again by the main loop. */
  #isDuplicate(data: ObservationData): boolean {
    if (data.kind !== 'RaftState' && data.kind !== 'LeaderObservation') return false;
    const last = this.#last.get(data.kind);
    const text = JSON.stringify(data);
    this.#last.set(data.kind, text);
    return text === last;
  }
}
