/** A string, and the colon after it if the string is a key. */
const STRING = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?/g;

/**
 * Parses valid JSON whose object keys a user or a peer chooses. On Node.js 26, `JSON.parse`
 * can return another object's key in place of one that contains an escape (nodejs/node#63785).
 * Strings are not affected, so this parses each key separately and puts a number in its place.
 */
export function parseJSON<T>(json: string): T {
  if (!json.includes('\\')) return JSON.parse(json);
  const keys: string[] = [];
  const numbered = json.replace(STRING, (match, text: string, colon?: string) =>
    colon === undefined ? match : `"${keys.push(JSON.parse(text)) - 1}":`,
  );
  const root: [T] = [JSON.parse(numbered)];
  // A reviver would overflow the stack on deep nesting.
  const parents: object[] = [root];
  for (const parent of parents) {
    for (const [name, child] of Object.entries(parent)) {
      if (typeof child !== 'object' || child === null) continue;
      const renamed = Array.isArray(child)
        ? child
        : Object.fromEntries(Object.entries(child).map(([i, value]) => [keys[Number(i)], value]));
      Reflect.set(parent, name, renamed);
      parents.push(renamed);
    }
  }
  return root[0];
}
