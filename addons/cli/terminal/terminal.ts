import { randomInt } from 'node:crypto';
import process from 'node:process';
import { styleText } from 'node:util';
import { printable } from '../../../internal/text.ts';
import { loadPrompts } from '../libraries.ts';
import { Exit, Failure } from './exit.ts';
import { wrapMessage } from './format.ts';

/** A subcommand's user input and output. Tests supply their own implementation. */
export interface Terminal {
  /** True when running as root, in which case new files are root-owned. */
  readonly isRoot?: boolean;
  /** Writes a line to standard output. On a TTY it is wrapped, unless `verbatim` is passed. */
  print(line: string, form?: 'verbatim'): void;
  /** Writes a diagnostic line to standard error. */
  note(line: string): void;
  /** Colors text if standard output supports color. */
  style(format: Parameters<typeof styleText>[0], content: string): string;
  /** Clears the screen if standard output is a TTY. */
  clear?(): void;
  /** Asks for yes or no; `null` without a terminal. */
  confirm(question: string): Promise<boolean | null>;
  /** Asks for a line; `null` without a terminal. */
  ask(question: string): Promise<string | null>;
}

type PromptOptions = Pick<
  Parameters<Awaited<ReturnType<typeof loadPrompts>>['text']>[0],
  'input' | 'output' | 'signal'
>;

const CTRL_D = '\u0004';

const canPrompt = (): boolean => process.stdin.isTTY && process.stderr.isTTY;

/** Wraps only on a TTY, so redirected messages stay on one line for `grep`. */
function wrapForTTY(message: string, { isTTY }: { readonly isTTY?: boolean }): string {
  return isTTY ? wrapMessage(message) : message;
}

/**
 * Cancels a prompt on Ctrl-D or end of input. clack would leave it pending, so the process would
 * hang or exit with Node's code 13.
 */
async function prompt<T>(show: (options: PromptOptions) => Promise<T>): Promise<T> {
  const { stdin: input, stderr: output } = process;
  const ended = new AbortController();
  const onEnd = (): void => ended.abort();
  const onKeypress = (character: unknown): void => {
    if (character === CTRL_D) onEnd();
  };
  const answer = show({ input, output, signal: ended.signal });
  input.on('keypress', onKeypress).on('end', onEnd);
  try {
    return await answer;
  } finally {
    input.off('keypress', onKeypress).off('end', onEnd);
  }
}

/** The terminal of this process. */
export const processTerminal: Terminal = {
  isRoot: process.getuid?.() === 0,
  print: (line, form) => console.log(form === 'verbatim' ? line : wrapForTTY(line, process.stdout)),
  note: (line) => console.error(wrapForTTY(line, process.stderr)),
  style: (format, content) =>
    process.stdout.isTTY && process.stdout.hasColors() ? styleText(format, content) : content,
  clear: () => console.clear(),
  async confirm(message) {
    if (!canPrompt()) return null;
    const { confirm } = await loadPrompts();
    const answer = await prompt((options) => confirm({ ...options, message, initialValue: false }));
    return answer === true;
  },
  async ask(message) {
    if (!canPrompt()) return null;
    const { isCancel, text } = await loadPrompts();
    const answer = await prompt((options) => text({ ...options, message }));
    return isCancel(answer) ? '' : answer;
  },
};

/** Throws a {@link Failure} unless `--yes` was passed or the operator confirms. */
export async function requireConfirmation(
  terminal: Terminal,
  { yes }: { readonly yes?: boolean },
  question: string,
): Promise<void> {
  const answer = yes === true || (await terminal.confirm(question));
  if (answer === null) {
    throw new Failure(Exit.CannotRun, 'cannot prompt without a terminal: add --yes to continue');
  }
  if (!answer) throw new Failure(Exit.Problem, 'Nothing was changed.');
}

const CSI = '\u001B[';

/**
 * Wraps a terminal to prevent escape code injection from servers and files. Only line breaks and
 * codes from its own `style` pass through; those are tagged with a random nonce until written. All
 * CLI output passes through here, so that a new subcommand cannot omit this step.
 */
export function sanitizeTerminal(terminal: Terminal): Terminal {
  const own = `${CSI}${randomInt(2 ** 47)};`;
  const cleanPart = (part: string): string => part.split('\n').map(printable).join('\n');
  const clean = (text: string): string => text.split(own).map(cleanPart).join(CSI);
  return {
    ...terminal,
    print: (text, form) => terminal.print(clean(text), form),
    note: (text) => terminal.note(clean(text)),
    style: (format, content) => terminal.style(format, clean(content)).replaceAll(CSI, own),
    confirm: (question) => terminal.confirm(printable(question)),
    ask: (question) => terminal.ask(printable(question)),
  };
}
