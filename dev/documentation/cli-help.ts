import { quorate } from '../fixtures/admin/admin-cluster.ts';

/** Returns the full name and help text of each leaf subcommand. */
export async function collectHelp(...path: string[]): Promise<[string, string][]> {
  const { out } = await quorate(...path, '--help');
  const [, list = ''] = out.split('\nCommands:\n');
  const names = list.split('\n\n')[0]?.match(/(?<=^ {2})(?!help)\w+/gm) ?? [];
  if (names.length === 0) return [[path.join(' '), out]];
  return (await Promise.all(names.map((name) => collectHelp(...path, name)))).flat();
}
