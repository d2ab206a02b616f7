/** Keeps misplaced secrets out of error messages, which end up in logs and in the status. */

const PEM_HEADER = '-----BEGIN';
/** Matches `scheme://anything@` and `user:password@host:port`, in linear time. */
const CREDENTIALS = /^[^\s:]*:\/\/\S*@|^[^\s:]*:\S*@[^\s@]*:\d+$/;

/** Stands in for a string that an error message must not quote. */
export const REDACTED = 'a string that may contain a secret';

/** True if `text` has PEM data, or is a URL or an address with credentials. */
export function hasSecret(text: string): boolean {
  return text.includes(PEM_HEADER) || CREDENTIALS.test(text);
}

/** Quotes an address for an error message, unless it has a user name, a password or a query. */
export function quoteAddress(address: unknown): string {
  if (typeof address !== 'string') return `a value of type ${typeof address}`;
  const isSecret = /[@?]/.test(address) || hasSecret(address);
  return isSecret ? REDACTED : JSON.stringify(address);
}
