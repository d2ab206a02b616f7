/** An HTTP request that a `curl` line of a document stands for. */
export interface CurlRequest {
  readonly method: string;
  readonly url: string;
  readonly body: string | null;
}

/** The words of a shell line; single quotes hold a word together. */
function wordsOf(line: string): string[] {
  return [...line.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, plain]) => quoted ?? plain ?? '');
}

/** Reads a `curl` line; an option it does not know is an error, not a request without it. */
export function requestOf(line: string): CurlRequest {
  const words = wordsOf(line).slice(1);
  let method = 'GET';
  let body: string | null = null;
  let url = '';
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    if (word === '-X') method = words.shift() ?? '';
    else if (word === '-d') body = words.shift() ?? null;
    else if (/^(http:\/\/)?[\w.]+:\d+\//.test(word)) url = word.replace(/^(http:\/\/)?/, 'http://');
    else throw new Error(`${word} is not known here: ${line}`);
  }
  if (url === '' || method === '') throw new Error(`no URL or method: ${line}`);
  return { method, url, body };
}
