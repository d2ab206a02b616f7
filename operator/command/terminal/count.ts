import { InvalidArgumentError } from '../libraries.ts';

/** Parses the value of a flag: a whole number from 1 to `max`. It may have commas, as shown. */
export function countUpTo(max: number): (text: string) => number {
  return (text) => {
    const count = Number(text.replaceAll(',', ''));
    if (Number.isInteger(count) && count >= 1 && count <= max) return count;
    throw new InvalidArgumentError(`Expected a whole number from 1 to ${max}.`);
  };
}
