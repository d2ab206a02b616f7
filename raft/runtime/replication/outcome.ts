import type { RPCOutcome } from '../../core/input.ts';
import { asError } from '../../errors.ts';

/** Runs a call and returns its reply or its error, thrown or rejected, as one value. */
export async function outcomeOf<T>(call: () => Promise<T>): Promise<RPCOutcome<T>> {
  try {
    return { reply: await call() };
  } catch (error) {
    return { error: asError(error) };
  }
}
