import process from 'node:process';
import { readArchive } from '../../archive/archive.ts';
import { readArchiveFile } from '../../archive/archive-file.ts';
import { failOnDamage } from '../backup/damage.ts';
import { inspect, linesOf } from '../backup/inspect.ts';
import { expectPipe, PIPE } from '../backup/pipes.ts';
import { addVerb, type Program } from './verb.ts';

/** Adds `quorate inspect`. */
export function addInspect({ command, terminal }: Program): void {
  const description = 'check a backup, and show its age and what is in it';
  const examples = ['inspect monday.tar.gz', 'inspect - < monday.tar.gz'] as const;
  addVerb(command, 'inspect <file>', description, ...examples).action(async (file) => {
    const isPipe = file === PIPE;
    if (isPipe) expectPipe(process.stdin);
    const reading = isPipe ? readArchive(process.stdin, inspect) : readArchiveFile(file, inspect);
    const backup = await failOnDamage(file, 'do: copy it again, or use another backup', reading);
    for (const line of linesOf(backup)) terminal.print(line);
  });
}
