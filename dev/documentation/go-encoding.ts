import { readText } from '../lint/source-tree.ts';
import { codeBlocks } from './code-blocks.ts';
import { extractExamples, transpileExample } from './programs.ts';

const PAGE = 'docs/migration/go-encoding.md';

/** Returns the JavaScript of the encoding page's example that defines `name`. */
export function encodingExample(name: string): string {
  const examples = extractExamples(codeBlocks(PAGE, readText(PAGE)));
  const example = examples.find(({ text }) => text.includes(name));
  if (example === undefined) throw new Error(`${PAGE} does not define ${name}`);
  return transpileExample(example);
}
