// Preloaded. Serves the modules from the file that `count.ts` has written, without their types.
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import process from 'node:process';

const sources = JSON.parse(readFileSync(process.env.STRIPPED_SOURCES, 'utf8'));

registerHooks({
  load(url, context, nextLoad) {
    if (!url.endsWith('.ts')) return nextLoad(url, context);
    if (!(url in sources)) throw new Error(`${url} was not stripped`);
    return { format: 'module', source: sources[url], shortCircuit: true };
  },
});
