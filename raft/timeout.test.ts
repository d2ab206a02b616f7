import { expect, it } from 'vitest';
import { SettableFuture } from './future.ts';
import { abortOnSignal } from './timeout.ts';

it('creates one error for each signal, however many calls it aborts', () => {
  const [bulk, other] = [new AbortController(), new AbortController()];
  const errors: Error[] = [];
  for (const { signal } of [bulk, bulk, other]) {
    abortOnSignal(signal, new SettableFuture(), (error) => errors.push(error));
  }
  bulk.abort('bulk');
  other.abort('other');
  expect(errors).toMatchObject([{ cause: 'bulk' }, { cause: 'bulk' }, { cause: 'other' }]);
  expect(errors[1]).toBe(errors[0]);
});
