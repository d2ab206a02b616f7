import { Connection, type ConnectionFlags, withConnectionFlags } from '../connection.ts';
import { type Command, InvalidArgumentError } from '../libraries.ts';
import { requireConfirmation, type Terminal } from '../terminal/terminal.ts';
import { Session } from './session.ts';

const DEFAULT_TIMEOUT_SECONDS = 30;
const MAX_TIMEOUT_SECONDS = 86_400;

/** Displays a change and asks for confirmation. */
export interface Prompter {
  print(line: string): void;
  /** Throws unless the operator agrees. */
  requireConfirmation(question: string): Promise<void>;
}

/** Flags for subcommands that modify a running cluster. */
export interface ChangeFlags extends ConnectionFlags {
  readonly yes?: boolean;
  /** In seconds. */
  readonly timeout: number;
}

function parseSeconds(text: string): number {
  const seconds = Number(text);
  if (seconds > 0 && seconds <= MAX_TIMEOUT_SECONDS) return seconds;
  throw new InvalidArgumentError(`Expected seconds above 0, at most ${MAX_TIMEOUT_SECONDS}.`);
}

/** Adds the {@link ChangeFlags} to a subcommand. */
export function withChangeFlags(subcommand: Command): Command {
  const wait = 'how long to wait for the outcome';
  subcommand.option('-y, --yes', 'skip the confirmation prompt');
  subcommand.option('--timeout <seconds>', wait, parseSeconds, DEFAULT_TIMEOUT_SECONDS);
  return withConnectionFlags(subcommand);
}

/** Calls `change` with a session for the cluster at `address`, and closes it afterward. */
export function withSession(
  terminal: Terminal,
  address: string,
  flags: ChangeFlags,
  change: (session: Session, prompter: Prompter) => Promise<void>,
): Promise<void> {
  const prompter: Prompter = {
    print: terminal.print,
    requireConfirmation: (question) => requireConfirmation(terminal, flags, question),
  };
  return Connection.use(flags, (connection) =>
    change(new Session(connection, address, flags.timeout * 1000), prompter),
  );
}
