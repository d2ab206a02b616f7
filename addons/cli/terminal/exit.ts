import { printable } from '../../../internal/text.ts';
import { labelAdvice } from '../../admin/diagnosis/advice.ts';
import type { Advice } from '../../admin/diagnosis/diagnosis-types.ts';

/** The exit codes shared by all subcommands. */
export const Exit = Object.freeze({
  Success: 0,
  /** A problem was found, or a safety check failed. */
  Problem: 1,
  /** The arguments are invalid, a server or file is inaccessible, or a check is inconclusive. */
  CannotRun: 2,
  /** The cluster is not accepting writes. */
  NoWrites: 3,
  /** A change was sent, but its outcome is unknown. */
  Unknown: 4,
} as const);

/** One of the {@link Exit} codes. */
export type Exit = (typeof Exit)[keyof typeof Exit];

/** Aborts a subcommand. The message is printed to standard error without a stack trace. */
export class Failure extends Error {
  readonly exit: Exit;

  constructor(exit: Exit, message: string) {
    super(message);
    this.exit = exit;
  }
}

/** Creates the `refused:` failure, which means that a check failed and nothing changed. */
export function refusal(
  reason: string,
  advice: Advice | readonly Advice[] = [],
  exit: Exit = Exit.Problem,
): Failure {
  const lines = [`refused: ${printable(reason)}`, ...[advice].flat().map(labelAdvice)];
  return new Failure(exit, lines.join('\n'));
}
