/** The HTTP request described by a `curl` command line. */
export interface CurlRequest {
  readonly method: string;
  readonly url: string;
  readonly body: string | null;
}

/** Splits a shell line into words, honoring single quotes. */
function splitWords(line: string): string[] {
  return [...line.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain ?? '');
}

/** Parses a `curl` command line. Throws on unsupported options instead of ignoring them. */
export function parseCurl(line: string): CurlRequest {
  const words = splitWords(line).slice(1);
  let method = 'GET';
  let body: string | null = null;
  let url = '';
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    if (word === '-X') method = words.shift() ?? '';
    else if (word === '-d') body = words.shift() ?? null;
    else if (/^(http:\/\/)?[\w.]+:\d+\//.test(word)) url = word.replace(/^(http:\/\/)?/, 'http://');
    else throw new Error(`unsupported curl argument ${word} in: ${line}`);
  }
  if (url === '' || method === '') throw new Error(`no URL or method: ${line}`);
  return { method, url, body };
}
