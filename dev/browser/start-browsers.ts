import { access, constants } from 'node:fs/promises';
import { delimiter, resolve } from 'node:path';
import process from 'node:process';
import puppeteer, { type Browser, type LaunchOptions } from 'puppeteer-core';
import { BROWSERS, type BrowserName, endpointVariable } from './browser.ts';

interface Program {
  /** Names and paths of the program on Linux and macOS, the first that starts is used. */
  readonly commands: readonly string[];
  readonly options: LaunchOptions;
  readonly debianPackage: string;
}

const programs: Readonly<Record<BrowserName, Program>> = {
  chromium: {
    commands: [
      'chromium',
      'chromium-browser',
      'google-chrome',
      '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
    ],
    // Chromium has no sandbox for root, and then refuses to start with one.
    options: { browser: 'chrome', args: process.getuid?.() === 0 ? ['--no-sandbox'] : [] },
    debianPackage: 'chromium',
  },
  firefox: {
    commands: ['firefox', 'firefox-esr', '/Applications/Firefox.app/Contents/MacOS/firefox'],
    options: { browser: 'firefox' },
    debianPackage: 'firefox-esr',
  },
};

async function findExecutable(name: BrowserName): Promise<string> {
  const { commands, debianPackage } = programs[name];
  const variable = `${name.toUpperCase()}_PATH`;
  const given = process.env[variable];
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  const candidates = commands.flatMap((command) =>
    folders.map((folder) => resolve(folder, command)),
  );
  for (const path of given === undefined ? candidates : [given]) {
    const isExecutable = access(path, constants.X_OK).then(
      () => true,
      () => false,
    );
    if (await isExecutable) return path;
  }
  throw new Error(
    given === undefined
      ? `${name} is not installed. Install it (Debian: apt-get install ${debianPackage}), or set ` +
          `${variable} to its executable.`
      : `${variable} is ${given}, which cannot be executed.`,
  );
}

async function start(name: BrowserName): Promise<Browser> {
  const executablePath = await findExecutable(name);
  const browser = await puppeteer.launch({ ...programs[name].options, executablePath });
  process.env[endpointVariable(name)] = browser.wsEndpoint();
  // Firefox serves one client at a time: from here on, the process that runs the tests.
  await browser.disconnect();
  return browser;
}

/** Starts the browsers for a run of the test runner; it calls the result at the end. */
export default async function startBrowsers(): Promise<() => Promise<void>> {
  const results = await Promise.allSettled(BROWSERS.map(start));
  const stop = async () => {
    for (const result of results) {
      const browser = result.status === 'fulfilled' ? result.value.process() : null;
      if (browser === null || browser.exitCode !== null) continue;
      const ended = new Promise((resolve) => browser.once('exit', resolve));
      browser.kill();
      await ended;
    }
  };
  const failures = results.flatMap((result) => (result.status === 'rejected' ? [result] : []));
  if (failures.length === 0) return stop;
  await stop();
  const error = new Error(failures.map(({ reason }) => reason.message).join('\n'));
  // Where this was thrown says nothing to a reader.
  error.stack = '';
  throw error;
}
