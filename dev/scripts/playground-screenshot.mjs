/** Takes the playground screenshot for the documentation. Requires Chromium. */
import { mkdir } from 'node:fs/promises';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import puppeteer from 'puppeteer-core';

const root = new URL('../../', import.meta.url);
const page = new URL('dist/playground.html', root).href;
const folder = new URL('docs/images/', root);

/** A run in which the leader is partitioned and the majority has elected a new one. */
const link = '#seed=11&at=1634&steps=500.clients-on_1120.part.n2';

const browser = await puppeteer.launch({
  executablePath: process.env.CHROMIUM_PATH ?? '/usr/bin/chromium',
  args: process.getuid?.() === 0 ? ['--no-sandbox'] : [],
});
await mkdir(folder, { recursive: true });
const tab = await browser.newPage();
await tab.setViewport({ width: 1280, height: 800 });
await tab.emulateMediaFeatures([
  { name: 'prefers-color-scheme', value: 'light' },
  { name: 'prefers-reduced-motion', value: 'reduce' },
]);
await tab.goto(page + link);
await tab.waitForSelector('.node');
const path = fileURLToPath(new URL('playground.png', folder));
await tab.screenshot({ path });
console.log(`wrote ${path}`);
await browser.close();
