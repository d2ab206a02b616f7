import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { BROWSER, newProfile } from '../browser/profile.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { readText } from '../lint/source-tree.ts';
import { initCluster } from '../processes/cluster/http-service.ts';
import { freeAddress } from '../processes/cluster/ports.ts';
import { ROOT } from '../root.ts';
import { codeBlocks } from './code-blocks.ts';
import { extractExamples, transpileExample } from './programs.ts';

const PAGE = 'docs/replicas/browser.md';

it(`runs the server and browser examples from ${PAGE} in ${BROWSER}`, async () => {
  const [, port = ''] = (await freeAddress()).split(':');
  const text = readText(PAGE).replaceAll('8408', port);
  const [server, page] = extractExamples(codeBlocks(PAGE, text));
  if (server === undefined || page === undefined) throw new Error('expected two programs');
  // Files inside the package can import it by name (self-referencing).
  const folder = `dist/${BROWSER}-example`;
  await mkdir(join(ROOT, folder), { recursive: true });
  await writeFile(join(ROOT, folder, 'server.js'), transpileExample(server));
  await writeFile(join(ROOT, folder, 'page.ts'), page.text);
  const cwd = await temporaryDirectory(onTestFinished);
  const child = fork(join(ROOT, folder, 'server.js'), { cwd, stdio: 'ignore' });
  try {
    await initCluster(/quorate init ([\d.:]+)/.exec(text)?.[1] ?? '');
    await using profile = await newProfile();
    const tab = await profile.openTab(`${folder}/page.ts`);
    const loading = tab.page.evaluate(`import('/${folder}/page.js').then(() => null)`);
    await loading;
    expect(tab.console).toContain(page.output?.trim());
  } finally {
    child.kill('SIGKILL');
    await once(child, 'exit');
    await rm(join(ROOT, folder), { recursive: true, force: true });
  }
});
