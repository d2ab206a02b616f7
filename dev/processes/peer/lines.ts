/** The side of a program that a `PeerProcess` talks to: lines of JSON, in and out. */
import process from 'node:process';
import { asError } from '../../../raft/errors.ts';

/** Prints a reply or an event. */
export function print(line: object): void {
  // Escaped as Go does: the `readline` of Node 24 ends a line at these two characters.
  const text = JSON.stringify(line).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029');
  process.stdout.write(`${text}\n`);
}

export async function* linesOfInput(): AsyncGenerator<string, void> {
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

/** Adds to a result whether there is one. */
export async function outcomeOf(act: () => PromiseLike<object> | object): Promise<object> {
  try {
    return { ok: true, ...(await act()) };
  } catch (error) {
    return { ok: false, error: asError(error).message };
  }
}

/** Prints the reply to the request with this id. */
export async function answer(id: unknown, act: () => PromiseLike<object> | object): Promise<void> {
  print({ id, ...(await outcomeOf(act)) });
}

/** Answers each request with what `act` gives. Resolves at the end of the input. */
export async function answerLines<Asked>(act: (request: Asked) => Promise<object>): Promise<void> {
  for await (const line of linesOfInput()) {
    const request = JSON.parse(line);
    void answer(request.id, () => act(request));
  }
}
