/** Validates input before it can enter the log, where a bad command would stop every server. */
import type { Change, Contact } from './fsm.ts';
import { HTTPError } from './http.ts';

const MAX_KEY_LENGTH = 1024;
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns true for a `host:port` that another server could connect to. */
export function isAddress(value: unknown): value is string {
  if (typeof value !== 'string' || !URL.canParse(`http://${value}`)) return false;
  const isWildcard = ['0.0.0.0', '[::]'].includes(new URL(`http://${value}`).hostname);
  return !isWildcard && /^[\w.:[\]-]+:[1-9]\d*$/.test(value);
}

/** JSON can contain unpaired surrogates, which a URL or a UTF-8 response cannot. */
function isText(value: unknown): value is string {
  return typeof value === 'string' && !/\p{Surrogate}/u.test(value);
}

function isChange(change: unknown): change is Change {
  if (!Array.isArray(change) || change.length !== 2) return false;
  const [key, value] = change;
  const isKey = isText(key) && key !== '' && key.length <= MAX_KEY_LENGTH;
  return isKey && (value === null || isText(value));
}

export function parseText(body: Buffer | undefined): string {
  try {
    return utf8.decode(body);
  } catch {
    throw new HTTPError(400, 'the body is not valid UTF-8');
  }
}

export function parseJSON(body: Buffer | undefined): unknown {
  try {
    return JSON.parse(utf8.decode(body));
  } catch {
    throw new HTTPError(400, 'the body is not valid JSON');
  }
}

export function parseChanges(input: unknown): Change[] {
  if (Array.isArray(input) && input.length > 0 && input.every(isChange)) return input;
  const rules = `a key has 1 to ${MAX_KEY_LENGTH} characters, and a value is a string or null`;
  throw new HTTPError(400, `a write needs one or more [key, value] pairs: ${rules}`);
}

export function parseContact(input: unknown): Contact {
  const { id, httpAddress } = Object(input);
  if (isText(id) && isAddress(httpAddress)) return { id, httpAddress };
  throw new HTTPError(400, 'a join request needs an id and an httpAddress (host:port)');
}
