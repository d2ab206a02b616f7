/** The child's side of the JSON-lines protocol used by `PeerProcess`. */
import process from 'node:process';
import { asError } from '../../../raft/errors.ts';

/** Prints a reply or an event. */
export function print(line: object): void {
  // Escape these as Go does, because Node's `readline` treats them as line breaks.
  const text = JSON.stringify(line).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029');
  process.stdout.write(`${text}\n`);
}

export async function* stdinLines(): AsyncGenerator<string, void> {
  process.stdin.setEncoding('utf8');
  let rest = '';
  for await (const text of process.stdin) {
    rest += String(text);
    if (!String(text).includes('\n')) continue;
    const lines = rest.split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
}

/** Runs `handler` and wraps its result or error in a response with an `ok` flag. */
export async function outcomeOf(handler: () => PromiseLike<object> | object): Promise<object> {
  try {
    return { ok: true, ...(await handler()) };
  } catch (error) {
    return { ok: false, error: asError(error).message };
  }
}

/** Prints the response to the request with this ID. */
export async function respond(
  id: unknown,
  handler: () => PromiseLike<object> | object,
): Promise<void> {
  print({ id, ...(await outcomeOf(handler)) });
}

/** Responds to each request with the result of `handler`. Resolves when stdin closes. */
export async function serveLines<Asked>(
  handler: (request: Asked) => Promise<object>,
): Promise<void> {
  for await (const line of stdinLines()) {
    const request = JSON.parse(line);
    void respond(request.id, () => handler(request));
  }
}
