import { escapeName } from '../../../internal/text.ts';
import { isAddress } from '../../admin/stored/data-paths.ts';
import { type Command, InvalidArgumentError } from '../libraries.ts';
import type { Exit } from '../terminal/exit.ts';
import type { Terminal } from '../terminal/terminal.ts';

/** The context in which a subcommand registers itself. */
export interface Program {
  readonly command: Command;
  readonly terminal: Terminal;
  /** Sets the exit code. The default is 0. */
  exit(code: Exit): void;
}

/** Trims an address, which may come from a file or a list. A path is left as it is. */
function readAddress(text: string): string {
  return isAddress(text.trim()) ? text.trim() : text;
}

/** Adds a subcommand, with examples at the end of its help. */
export function addSubcommand(
  parent: Command,
  usage: string,
  description: string,
  ...examples: readonly [string, ...string[]]
): Command {
  const lines = examples.map((example) => `  quorate ${example}`);
  const help = `\nExample:\n${lines.join('\n')}`;
  const subcommand = parent.command(usage).description(description).addHelpText('after', help);
  for (const argument of subcommand.registeredArguments) {
    if (argument.name().includes('address')) argument.argParser(readAddress);
    // A stored ID may have any characters, so it is not trimmed, but spelled as the status shows it.
    if (argument.name() === 'id' && !argument.variadic) argument.argParser(escapeName);
  }
  return subcommand;
}

/** Returns a parser for an integer flag. It accepts thousands separators, which the CLI prints. */
export function integerFlag(min: number, max: number): (text: string) => number {
  return (text) => {
    const count = /^\d[\d,]*$/.test(text) ? Number(text.replaceAll(',', '')) : Number.NaN;
    if (count >= min && count <= max) return count;
    throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`);
  };
}
