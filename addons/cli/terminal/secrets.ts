/** Keeps a secret that was misplaced on the command line out of the CLI's output. */

import { hasSecret } from '../../../internal/redact.ts';
import { tokenFromEnv } from '../../admin/requests/token.ts';
import { Exit, Failure } from './exit.ts';

const TOKEN_ASSIGNMENT = /QUORATE_ADMIN_TOKEN\s*=/i;
/** A shorter token could also be a server ID or part of a path. */
const MIN_DISTINCT_TOKEN_LENGTH = 16;

function hasToken(argument: string): boolean {
  const token = tokenFromEnv();
  const isDistinct = token.length >= MIN_DISTINCT_TOKEN_LENGTH;
  return TOKEN_ASSIGNMENT.test(argument) || (isDistinct && argument.includes(token));
}

function problemOf(argument: string): string | null {
  if (hasToken(argument)) {
    return 'the admin token: pass it only in the environment variable QUORATE_ADMIN_TOKEN';
  }
  if (!hasSecret(argument)) return null;
  return 'PEM data or a password: pass certificates and keys as file paths, and addresses as host:port';
}

/** Throws for an argument with a secret. No subcommand accepts one, and many errors would quote it. */
export function checkForSecrets(args: readonly string[]): void {
  for (const [at, argument] of args.entries()) {
    const problem = problemOf(argument);
    if (problem !== null) throw new Failure(Exit.CannotRun, `argument ${at + 1} has ${problem}`);
  }
}

/**
 * Removes from commander's error what it quotes and nothing expected: extra arguments, the value of
 * an unknown flag, and an unknown subcommand that is not a word.
 */
export function withoutValues(usageError: string): string {
  return usageError
    .replace(/^(error: too many arguments.*? but got \d+): .*/s, '$1.')
    .replace(/^(error: unknown option '(?:--[^=']*(?==)|-[^-])).*'/s, "$1'")
    .replace(/^(error: unknown command) '(?![a-z-]{1,15}').*'/s, '$1');
}
