import type { Entry, Key } from './model/history.ts';

/** Any data as text. The order of an object's keys does not count. */
export function textOf(data: unknown): string {
  if (typeof data !== 'object' || data === null) return JSON.stringify(data) ?? 'undefined';
  if (Array.isArray(data)) return `[${data.map(textOf)}]`;
  if (data instanceof Date) return data.toISOString();
  if (data instanceof Uint8Array) return `<${data.join()}>`;
  const fields = Object.entries(data).map(([key, value]) => `${key}:${textOf(value)}`);
  return `{${fields.sort()}}`;
}

/** Changes every object in some data, as a careless caller might. */
export function scribble(data: unknown): void {
  if (typeof data !== 'object' || data === null) return;
  if (data instanceof Uint8Array) return void data.fill(0);
  if (data instanceof Date) return void data.setTime(0);
  for (const part of data instanceof Map ? data.values() : Object.values(data)) scribble(part);
  if (data instanceof Map) data.clear();
  else if (Array.isArray(data)) data.unshift('scribbled');
  else Reflect.set(data, 'scribbled', true);
}

/** A new copy of the map's value of this name. Its parts are objects that can be changed. */
export function valueNamed(name: string): object {
  // The map stores short and long values in different ways.
  const text = name.endsWith('.1') ? '.'.repeat(300) : '';
  return { bytes: new Uint8Array([1, name.length]), date: new Date(1), parts: [{ text }], name };
}

/** The same value, with its keys in another order. */
export function reorderedValue(name: string): object {
  return Object.fromEntries(Object.entries(valueNamed(name)).reverse());
}

/** The name of a value; for one that is not as {@link valueNamed} made it, all of its text. */
export function nameOf(value: unknown): string {
  const { name } = Object(value);
  const text = textOf(value);
  return typeof name === 'string' && text === textOf(valueNamed(name)) ? name : text;
}

/** Entries of the map as the model has them. */
export function namedEntries(
  entries: readonly { key: Key; value: unknown; revision: number }[],
): Entry[] {
  return entries.map(({ key, value, revision }) => ({ key, value: nameOf(value), revision }));
}
