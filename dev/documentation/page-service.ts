import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readText } from '../lint/source-tree.ts';
import type { ArgsBuilder, ServerPlacement } from '../processes/cluster/http-service.ts';
import { codeBlocks } from './code-blocks.ts';

/** Runs a documented program. `adapt` rewrites host-specific parts such as paths. */
export function documentedProgram(
  program: string,
  adapt: (program: string, place: ServerPlacement) => string,
): ArgsBuilder {
  return async (place) => {
    const script = join(place.directory, `${place.name}.mjs`);
    await writeFile(script, adapt(program, place));
    return [script, place.name];
  };
}

/** Uses free ports in place of 7001 to 7003 and 8001 to 8003. */
export const onFreePorts = (program: string, { port, directory }: ServerPlacement): string =>
  program
    .replace(/\b([78])00([123])\b/g, (_, kind, number) =>
      String(port + Number(number) - 1 + (kind === '8' ? 1000 : 0)),
    )
    .replace('data: `', `$&${directory}/`);

/** Returns a page's code blocks in the given language. */
export function readCodeBlocks(page: string, language: string): string[] {
  const blocks = codeBlocks(page, readText(page));
  return blocks.filter((block) => block.language === language).map(({ text }) => text);
}
