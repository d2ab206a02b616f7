import process from 'node:process';
import { styleText } from 'node:util';
import { confirm, isCancel, text } from '../libraries.ts';
import { Exit, Failure } from './exit.ts';
import { wrappedMessage } from './format.ts';

/** How a verb talks to the person who runs it. Tests bring their own. */
export interface Terminal {
  /** The person is root, and so owns the files that a verb makes. */
  readonly isRoot?: boolean;
  /** Writes a line of the result to standard output. A screen wraps it, unless it is verbatim. */
  print(line: string, form?: 'verbatim'): void;
  /** Writes a line about the run to standard error. */
  note(line: string): void;
  /** Colours text, if standard output is a terminal that wants colours. */
  style(format: Parameters<typeof styleText>[0], content: string): string;
  /** Empties the screen, if standard output is one. */
  clear?(): void;
  /** Asks for yes or no; `null` without a terminal. */
  confirm(question: string): Promise<boolean | null>;
  /** Asks for a line; `null` without a terminal. */
  ask(question: string): Promise<string | null>;
}

const canAsk = (): boolean => process.stdin.isTTY && process.stderr.isTTY;

/** A pipe or a file gets each message as one line, which `grep` finds. */
function fitted(message: string, { isTTY }: { readonly isTTY?: boolean }): string {
  return isTTY ? wrappedMessage(message) : message;
}

/** The terminal of this process. */
export const processTerminal: Terminal = {
  isRoot: process.getuid?.() === 0,
  print: (line, form) => console.log(form === 'verbatim' ? line : fitted(line, process.stdout)),
  note: (line) => console.error(fitted(line, process.stderr)),
  style: (format, content) =>
    process.stdout.isTTY && process.stdout.hasColors() ? styleText(format, content) : content,
  clear: () => console.clear(),
  async confirm(message) {
    if (!canAsk()) return null;
    return (await confirm({ message, initialValue: false, output: process.stderr })) === true;
  },
  async ask(message) {
    if (!canAsk()) return null;
    const answer = await text({ message, output: process.stderr });
    return isCancel(answer) ? '' : answer;
  },
};

/** Returns if `--yes` was given or the person says yes. Throws a {@link Failure} otherwise. */
export async function expectYes(
  terminal: Terminal,
  { yes }: { readonly yes?: boolean },
  question: string,
): Promise<void> {
  const answer = yes === true || (await terminal.confirm(question));
  if (answer === null) {
    throw new Failure(Exit.CouldNotAsk, 'there is no terminal to ask: add --yes to go on');
  }
  if (!answer) throw new Failure(Exit.Problem, 'Nothing was changed.');
}
