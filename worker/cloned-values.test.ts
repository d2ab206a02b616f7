import { describe, expect, it } from 'vitest';
import { RaftError } from '../internal/raft-error.ts';
import { decodeValue, encodeValue } from './cloned-values.ts';

const clone = (value: unknown) => Object(decodeValue(encodeValue(value)));

class ConstraintError extends Error {
  override readonly name = 'ConstraintError';
  readonly code = 'E_CONSTRAINT';
  readonly retry = (): void => {};
}

describe('a value that crosses to another thread', () => {
  const error = new ConstraintError('not unique', { cause: new ConstraintError('in the index') });

  it.each<[string, unknown, (copy: ReturnType<typeof clone>) => Error]>([
    ['alone', error, (copy) => copy],
    ['in an object', { rows: [{ error }] }, (copy) => copy.rows[0].error],
    ['in a map', new Map([[1, error]]), (copy) => copy.get(1)],
    ['in an AggregateError', new AggregateError([error]), (copy) => copy.errors[0]],
  ])('keeps the properties of an error %s', (_where, value, find) => {
    const copy = find(clone(value));
    const { name, code, message, stack } = error;
    expect(copy).toBeInstanceOf(Error);
    expect(copy).toMatchObject({ name, code, message, stack });
    expect(copy.cause).toMatchObject({ name, code, message: 'in the index' });
    expect(Object.keys(copy).sort()).toEqual(['code', 'name']);
  });

  it('keeps an error whose cause cannot be cloned', () => {
    expect(clone(new Error('failed', { cause: () => {} })).message).toBe('failed');
  });

  it('keeps an error with a getter that throws', () => {
    const getter = { get: () => JSON.parse(''), enumerable: true };
    expect(clone(Object.defineProperty(new Error('failed'), 'row', getter)).message).toBe('failed');
  });

  it('keeps the name of a DOMException, and the class of a RaftError', () => {
    expect(clone(AbortSignal.abort().reason).name).toBe('AbortError');
    expect(clone(new RaftError('ERR_SNAPSHOT', 'failed'))).toBeInstanceOf(RaftError);
  });

  it('gives each typed array a buffer of its own', () => {
    const arrays = [Buffer.from('pooled'), Float64Array.of(1, 2).subarray(1), Uint8Array.of(3)];
    const copies: typeof arrays = clone(arrays);
    expect(copies).toStrictEqual(arrays);
    expect(copies.map(({ buffer }) => buffer.byteLength)).toEqual([6, 8, 1]);
  });

  it('may contain cycles', () => {
    const node: { next?: unknown } = {};
    node.next = node;
    const copy = clone(node);
    expect(copy.next).toBe(copy);
  });

  it.each([
    ['Blob', new Blob(['a'])],
    ['File', { files: [new File(['a'], 'a.txt')] }],
    ['URL', new Map([[new URL('https://example.com'), 1]])],
    ['Headers', new Set([new Headers({ a: 'b' })])],
  ])('cannot contain a %s, which would arrive empty', (name, value) => {
    expect(() => encodeValue(value)).toThrow(`[object ${name}] could not be cloned`);
  });

  it('keeps an error without the property that holds a Blob', () => {
    const copy = clone(Object.assign(new Error('failed'), { code: 7, body: [new Blob(['a'])] }));
    expect({ ...copy }).toEqual({ code: 7 });
  });

  it('may be empty, or have a tag of its own', () => {
    const empty = [{}, [], new Map(), new Set(), new ArrayBuffer(1), Object(1n), /a/, new Date(1)];
    expect(clone(empty)).toStrictEqual(empty);
    expect(clone({ [Symbol.toStringTag]: 'Decimal', digits: [1] })).toEqual({ digits: [1] });
  });

  it.each([() => {}, Symbol('x'), { nested: new WeakMap() }])('cannot be %o', (value) => {
    expect(() => encodeValue(value)).toThrow(/clone/);
  });
});
