import { Exit } from '../terminal/exit.ts';
import { verify } from '../verify.ts';
import { addSubcommand, type Program } from './subcommand.ts';

/** Adds `quorate verify`. */
export function addVerifyCommand({ command, terminal, exit }: Program): void {
  const description = "check a stopped server's data and suggest fixes (read-only)";
  addSubcommand(command, 'verify <dir>', description, 'verify /data').action(async (directory) => {
    const { isGood, lines } = await verify(directory);
    for (const line of lines) terminal.print(line);
    exit(isGood ? Exit.Success : Exit.Problem);
  });
}
