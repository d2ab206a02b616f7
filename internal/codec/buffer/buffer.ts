/**
 * The `Buffer` that state machines receive. In a browser it comes from the `buffer` package, whose
 * differences from Node.js would make a replica diverge.
 */

// Node.js has this module built in. For a browser, a bundler takes the package of that name.
import { Buffer as Imported } from 'buffer';
import { encodingOf, isEncoding } from './encodings.ts';
import { METHODS } from './methods.ts';
import { numberMethods } from './numbers.ts';

/**
 * Makes the package's class behave like Node.js's, and leaves a built-in one alone. A subclass
 * would miss the buffers that a state machine creates, as with `Buffer.concat`.
 */
export function corrected<Class extends typeof Imported>(target: Class): Class {
  if (!('TYPED_ARRAY_SUPPORT' in target)) return target;
  const { from, byteLength } = target;
  Object.assign(target.prototype, METHODS, numberMethods());
  return Object.assign(target, {
    isEncoding,
    from(value: unknown, ...rest: unknown[]): unknown {
      const name = (typeof rest[0] === 'string' && rest[0]) || undefined;
      const all = typeof value === 'string' ? [encodingOf(name).encode(value)] : [value, ...rest];
      return Reflect.apply(from, target, all);
    },
    byteLength(value: string, name?: BufferEncoding): number {
      if (typeof value !== 'string') return byteLength(value);
      if (!/^base64(?:url)?$/i.test(name ?? '')) return byteLength(value.toWellFormed(), name);
      return (3 * value.replace(/(?<=.)==$|=$/s, '').length) >>> 2;
    },
  });
}

export const Buffer = corrected(Imported);
