/** Formats the commands that messages suggest, so that they run as printed in bash and zsh. */
import { utf8 } from './bytes.ts';
import { printable, QUORATE } from './text.ts';

function hexEscape(text: string): string {
  return Array.from(utf8(text), (byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
}

/**
 * The result has no backtick or double quote, which delimit a command in a message, and no control
 * character, which would be stripped for display.
 */
function shellQuote(word: string): string {
  if (/^[\w.:@/-]+$/.test(word)) return word;
  if (!/[`"]/.test(word) && printable(word) === word) return `'${word.replaceAll("'", `'\\''`)}'`;
  const isLiteral = (one: string) => !/[`"'\\!]/.test(one) && printable(one) === one;
  return `$'${Array.from(word, (one) => (isLiteral(one) ? one : hexEscape(one))).join('')}'`;
}

/**
 * Formats a shell command.
 *
 * @param start the program and its flags, which are not quoted
 * @param operands any text. An operand that starts with a dash is never taken for a flag.
 */
export function shellCommand(start: string, ...operands: readonly string[]): string {
  const separator = operands.some((operand) => operand.startsWith('-')) ? ['--'] : [];
  return [start, ...separator, ...operands.map(shellQuote)].join(' ');
}

/** Formats a CLI command. Flags belong in `subcommand`, as in `backup --stale`. */
export function cliCommand(subcommand: string, ...operands: readonly string[]): string {
  return shellCommand(`${QUORATE} ${subcommand}`, ...operands);
}
