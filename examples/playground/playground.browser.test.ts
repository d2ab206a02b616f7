import { execFile } from 'node:child_process';
import process from 'node:process';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';
import { BROWSER, newProfile, type Profile, type Tab } from '../../dev/browser/profile.ts';
import { runSimulation } from '../../dev/sim/raft/simulator.ts';
import { lessons } from './world/lessons.ts';

const PAGE = 'dist/playground.html';
/** The value of the "real time" speed option. */
const REAL_TIME = '7';

beforeAll(async () => {
  await promisify(execFile)(process.execPath, ['dev/scripts/play.mjs', '--build-only']);
});

async function open(profile: Profile, width = 1280): Promise<Tab['page']> {
  const { page } = await profile.openTab(PAGE);
  await page.setViewport({ width, height: 800 });
  await page.waitForSelector('.node');
  return page;
}

/** Returns the text of all elements that match `selector`. */
function read(page: Tab['page'], selector: string): Promise<string> {
  return page.$$eval(selector, (found) => found.map(({ textContent }) => textContent).join(' | '));
}

/** Dispatches a synthetic click, because a re-render may replace the button at any time. */
function click(page: Tab['page'], selector: string): Promise<void> {
  return page.$eval(selector, (button) => {
    button.dispatchEvent(new MouseEvent('click', { bubbles: true }));
  });
}

/** Clicks under the pointer, as click number `clickCount` of a quick series. */
async function clickAgain(page: Tab['page'], clickCount: number): Promise<void> {
  // Puppeteer passes on `clickCount`, but does not declare it.
  const options = { button: 'left', clickCount } as const;
  await page.mouse.down(options);
  await page.mouse.up(options);
}

function chooseFile(page: Tab['page'], name: string, text: string): Promise<void> {
  return page.evaluate(
    (file) => {
      const files = new DataTransfer();
      files.items.add(new File([file.text], file.name));
      const input = document.querySelector('input[type=file]');
      if (input instanceof HTMLInputElement) input.files = files.files;
      input?.dispatchEvent(new Event('change', { bubbles: true }));
    },
    { name, text },
  );
}

/** A selector that must match at the end of each lesson. */
const finalSelectors: Readonly<Record<string, string>> = {
  election: '.node.leader',
  'split-vote': '.node.leader',
  'lost-write': '.node.leader',
  partition: '.node.leader',
  'old-read': '.node.leader',
  snapshot: '.logs .saved',
};

interface Screenshot {
  /** The scene (1-based) after which to take the screenshot. */
  readonly scene: number;
  /** The element to capture. */
  readonly part: '.stage-frame' | '.logs';
}

/** The screenshot of each lesson for docs/getting-started/playground.md. */
const screenshots: Readonly<Record<string, Screenshot>> = {
  election: { scene: 3, part: '.stage-frame' },
  'split-vote': { scene: 2, part: '.stage-frame' },
  'lost-write': { scene: 4, part: '.logs' },
  partition: { scene: 3, part: '.stage-frame' },
  'old-read': { scene: 3, part: '.stage-frame' },
  snapshot: { scene: 2, part: '.logs' },
};
/** A viewport width at which the servers fill the diagram. */
const SCREENSHOT_WIDTH = 940;
/** Makes screenshots reproducible by fixing the theme and disabling animation. */
const SCREENSHOT_MEDIA_FEATURES = [
  { name: 'prefers-color-scheme', value: 'light' },
  { name: 'prefers-reduced-motion', value: 'reduce' },
];

/** Set by `npm run play -- --images` to save Chromium's screenshots to docs/images. */
const { UPDATE_IMAGES } = process.env;

describe(`the playground in ${BROWSER}`, () => {
  it('shows which partition has a quorum after the leader is isolated', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    expect(await read(page, '.card .title')).toMatch(/^n\d is the leader; .* are followers\.$/);
    await page.select('footer select', REAL_TIME);
    await click(page, '.card .main');
    await page.waitForSelector('.what.able ~ .what.unable');
    await page.waitForFunction(() =>
      document.querySelector('.able .title')?.textContent?.endsWith('have a quorum.'),
    );
    expect(await read(page, '.able')).toContain('4 of 5 voters are a majority, and');
    expect(await read(page, '.unable')).toContain('has 1 of 5 voters, but a quorum needs 3.');
    expect(await read(page, '.quorum')).toMatch(/✓ 4 of 5.*✗ 1 of 5/);
  });

  it.each(lessons)('plays lesson $id to completion', async ({ id, scenes }) => {
    await using profile = await newProfile();
    const page = await open(profile, SCREENSHOT_WIDTH);
    const shouldSave = UPDATE_IMAGES !== undefined && BROWSER === 'chromium';
    if (shouldSave) await page.emulateMediaFeatures(SCREENSHOT_MEDIA_FEATURES);
    await page.select('footer select', REAL_TIME);
    await click(page, `[data-lesson=${id}]`);
    const screenshot = screenshots[id];
    expect(screenshot, 'screenshot definition').toBeDefined();
    const texts: string[] = [];
    for (const _ of scenes) {
      await page.waitForSelector('.lesson[data-waiting=true]');
      texts.push(await read(page, '.lesson p'));
      if (texts.length === scenes.length)
        expect(await page.$(finalSelectors[id] ?? '')).not.toBeNull();
      if (texts.length === screenshot?.scene) {
        const part = await page.waitForSelector(screenshot.part, { visible: true });
        await part?.screenshot(shouldSave ? { path: `docs/images/${id}.png` } : {});
      }
      await click(page, '.lesson .main');
      await page.waitForFunction(
        (before) => document.querySelector('.lesson')?.textContent?.startsWith(before) !== true,
        {},
        texts.at(-1)?.split(' | ')[0] ?? '',
      );
    }
    expect(new Set(texts).size).toBe(scenes.length);
    expect(await page.$('.lesson')).toBeNull();
    expect(await read(page, '.rules summary')).toMatch(/^✓ All \d+ invariants hold/);
  });

  it('toggles log indexes, server state and RPC fields from the keyboard', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    await page.evaluate(() => {
      location.hash = 'seed=4&at=910&steps=900.write';
    });
    await page.waitForFunction(() => document.querySelector('output')?.textContent === '0.910 s');
    const tabTo = async (selector: string): Promise<void> => {
      while ((await page.$(`${selector}:focus`)) === null) await page.keyboard.press('Tab');
    };
    expect(await page.$('.logs thead')).toBeNull();
    await tabTo('[role=switch]');
    await page.keyboard.press(' ');
    await page.waitForSelector('[role=switch][aria-checked=true]');
    expect(await read(page, '.logs thead th')).toMatch(/^1 \| 2 \| 3 /);
    expect(await read(page, '.node.leader .role')).toBe('leader');
    expect(await read(page, '.state')).toContain('commitIndex');
    await page.focus('.logs button');
    await tabTo('.inspect');
    await page.keyboard.press('ArrowDown');
    await page.waitForSelector('.fields');
    await page.$eval('.message.entries', (box) => {
      box.dispatchEvent(new Event('pointerdown', { bubbles: true }));
    });
    await page.waitForFunction(() =>
      document.querySelector('.fields')?.textContent?.includes('LogCommand A'),
    );
    expect(await read(page, '.inspect :checked')).toContain('AppendEntriesRequest');
    expect(await read(page, '.fields > *')).toContain('prevLogEntry | 2 | prevLogTerm');
    await page.keyboard.press('Tab');
    await page.keyboard.press('r');
    await page.waitForSelector('[role=switch][aria-checked=false]');
    expect(await page.$('.fields')).toBeNull();
  });

  it('fits the logs and the card on a phone screen in a lesson about logs', async () => {
    await using profile = await newProfile();
    const page = await open(profile, 390);
    await click(page, '[data-lesson=lost-write]');
    await page.waitForSelector('.lesson');
    const edges = await page.$$eval('.logs, .lesson, footer', (parts) =>
      parts.map((part) => part.getBoundingClientRect()).flatMap(({ top, bottom }) => [top, bottom]),
    );
    expect(edges).toHaveLength(6);
    expect(edges).toEqual([...edges].sort((a, b) => a - b));
  });

  it('only stops a server on a double-click, and still offers to write', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    await page.locator('[data-server=n3]').click();
    const stop = await page.waitForSelector('.actions ::-p-text(Stop)');
    await stop?.hover();
    const point = await stop?.clickablePoint();
    for (const detail of [1, 2]) {
      // Firefox counts real clicks by the time between them.
      const init = { bubbles: true, detail, x: 0, y: 0, ...point };
      await page.evaluate((at) => {
        document.elementFromPoint(at.x, at.y)?.dispatchEvent(new MouseEvent('click', at));
      }, init);
      await page.waitForSelector('.actions ::-p-text(Start with an empty disk)');
    }
    await page.locator('.actions ::-p-text(Write a value)').click({ count: 2 });
    await page.locator('[aria-label="Deselect n3"]').click();
    await page.waitForSelector('.hint');
    await click(page, 'header ::-p-text(Copy link)');
    await expect
      .poll(() => page.url().match(/stop|start|wipe|write/g), { timeout: 60_000 })
      .toEqual(['stop', 'write', 'write']);
  });

  it('counts every quick click on a toggle', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    const writes = '.actions.cluster [aria-pressed]';
    for (const [selector, labels] of [
      ['.play', ['Play', 'Pause', 'Play']],
      [writes, ['Client writes: off', 'Client writes: on', 'Client writes: off']],
    ] as const) {
      await page.hover(selector);
      for (const [at, label] of labels.entries()) {
        await clickAgain(page, at + 1);
        await expect.poll(() => read(page, selector), { timeout: 60_000 }).toBe(label);
      }
    }
    // Both clicks of each pair precede the next frame.
    await click(page, '[data-server=n1]');
    for (const selector of [writes, '.links button']) {
      await page.waitForSelector(selector);
      await page.$eval(selector, (button) => {
        for (const _ of [1, 2]) button.dispatchEvent(new MouseEvent('click', { bubbles: true }));
      });
    }
    const steps = async () => {
      await click(page, 'header .tools button:last-child');
      return page.url().match(/(?<=clients-)o[nf]+|cut|join/g);
    };
    await expect
      .poll(steps, { timeout: 60_000 })
      .toEqual(['on', 'off', 'on', 'off', 'on', 'off', 'cut', 'join']);
  });

  it('adds each server once, however quickly the clicks arrive', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    // All clicks precede the next frame, and only two servers are left to add.
    await page.$eval('.actions.cluster button:last-child', (button) => {
      for (const _ of [1, 2, 3]) button.dispatchEvent(new MouseEvent('click', { bubbles: true }));
    });
    await page.waitForSelector('[data-server=n6]');
    await click(page, 'header ::-p-text(Copy link)');
    expect(page.url().match(/(?<=add\.)n\d/g)).toEqual(['n6', 'n7']);
  });

  it("explains a no-op that is not a leader's first entry", async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    await page.evaluate(`location.hash = 'seed=11&at=2000&steps=1000.wipe.n3'`);
    await page.waitForFunction(() => document.querySelector('output')?.textContent === '2.000 s');
    const terms = await page.$$eval('.logs tbody tr:first-child [title*=LogNoop]', (entries) =>
      entries.map((entry) => entry.getAttribute('title')?.match(/term \d+/)?.[0]),
    );
    expect(new Set(terms).size).toBeLessThan(terms.length);
    expect(await read(page, '.legend dd')).toContain(
      'No-op: a leader’s own entry, with no command.',
    );
  });

  it('removes a stopped server', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    await page.evaluate(`location.hash = 'seed=11&at=1100&steps=1000.stop.n3'`);
    await page.locator('[data-server=n3].stopped').click();
    await page.waitForSelector('.actions.server');
    await page.select('footer select', REAL_TIME);
    await click(page, '.actions ::-p-text(Remove)');
    await page.waitForSelector('[data-server=n3]', { hidden: true });
  });

  it.each(['header ::-p-text(New run)', '[data-lesson=election]'])(
    "drops the previous run's link after a click on %s",
    async (selector) => {
      await using profile = await newProfile();
      const page = await open(profile);
      await click(page, 'header ::-p-text(Copy link)');
      expect(await page.evaluate('location.hash')).toContain('seed=11');
      await click(page, selector);
      expect(await page.evaluate('location.hash')).toBe('');
    },
  );

  it.each([844, 560])("shows a server's buttons on a phone %i px high", async (height) => {
    await using profile = await newProfile();
    const page = await open(profile);
    await page.setViewport({ width: 375, height });
    await click(page, '[data-server=n1]');
    await page.waitForSelector('.actions ::-p-text(Stop)');
    const hiddenButtons = () =>
      page.$$eval('.actions:has(.links) button', (buttons) =>
        buttons.flatMap((button) => {
          const { left, bottom } = button.getBoundingClientRect();
          return document.elementFromPoint(left + 10, bottom - 2) === button
            ? []
            : button.textContent;
        }),
      );
    await expect.poll(hiddenButtons, { timeout: 60_000 }).toEqual([]);
  });

  it('opens a link at its saved time, and reports an invalid link', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    const openLink = (hash: string) =>
      page.evaluate((to) => {
        location.hash = to;
      }, hash);
    await openLink('seed=1&at=1500&steps=900.stop.n5');
    await page.waitForSelector('[data-server=n5].stopped');
    expect(await read(page, 'footer output')).toBe('1.500 s');
    await openLink('seed=1&steps=900.dance.n5');
    await page.waitForSelector('.problem ::-p-text(This link)');
  });

  it('shows a server as a follower only once it has joined', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    for (const [atMs, role] of [
      [1020, 'not a voter'],
      [4005, 'follower'],
    ]) {
      await page.evaluate(`location.hash = 'seed=11&at=${atMs}&steps=1000.stop.n2_1010.add.n6'`);
      await expect.poll(() => read(page, '[data-server=n6] .role'), { timeout: 60_000 }).toBe(role);
    }
  });

  it.each([1280, 375])(
    'shows a bad file beside the status until closed, at %i px',
    async (width) => {
      await using profile = await newProfile();
      const page = await open(profile, width);
      await page.focus('input[type=file]');
      await chooseFile(page, 'notes.txt', 'hello');
      const problem = await page.waitForSelector('.problem');
      await expect.poll(() => problem?.isIntersectingViewport(), { timeout: 60_000 }).toBe(true);
      expect(await read(page, '.problem p')).toBe('No trace or log lines found in notes.txt.');
      expect(await read(page, '.card .title')).toContain('is the leader');
      await page.click('.problem button');
      await page.waitForSelector('.problem', { hidden: true });
    },
  );

  it('displays a simulator trace', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    const { trace } = await runSimulation({ seed: 5, nodes: 3, traceLines: 100_000 });
    await chooseFile(page, 'bug.txt', trace.join('\n'));
    await page.waitForFunction(() =>
      document.querySelector('.title')?.textContent?.includes('recorded'),
    );
    await click(page, 'footer button:nth-of-type(3)');
    expect(await read(page, '.news .title')).not.toBe('');
    expect(await page.$('.actions')).toBeNull();
  });

  it('supports keyboard-only use', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    await page.select('footer select', REAL_TIME);
    // Tab visits the servers in order.
    const focused = () => page.evaluate(() => document.activeElement?.getAttribute('data-server'));
    while ((await focused()) !== 'n3') await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await expect.poll(() => read(page, '.actions.server legend'), { timeout: 60_000 }).toBe('n3');
    // The action buttons follow the last server in tab order.
    const isOnButton = () =>
      page.evaluate(() => document.activeElement?.closest('.actions') !== null);
    while (!(await isOnButton())) await page.keyboard.press('Tab');
    await page.keyboard.press('Escape');
    expect(await focused()).toBe('n3');
    await page.keyboard.press('c');
    await page.waitForSelector('.quorum');
    await page.keyboard.press('m');
    await page.waitForFunction(() => document.querySelector('.quorum') === null);
    await page.keyboard.press('ArrowLeft');
    // The change is rendered on the next frame.
    await expect.poll(() => read(page, '.play'), { timeout: 60_000 }).toBe('Play');
  });

  it('keeps focus on the primary button when the card changes', async () => {
    await using profile = await newProfile();
    const page = await open(profile);
    await page.select('footer select', REAL_TIME);
    await page.focus('.card .main');
    await page.keyboard.press('Enter');
    await page.waitForSelector('.quorum');
    await page.keyboard.press('Enter');
    await page.waitForFunction(() => document.querySelector('.quorum') === null);
    await click(page, '[data-lesson=election]');
    await page.waitForSelector('.lesson[data-waiting=true]');
    await page.focus('.lesson .main');
    for (const place of [2, 3]) {
      await page.keyboard.press('Enter');
      await page.waitForFunction(
        (start) => document.querySelector('.lesson .small')?.textContent?.includes(start),
        {},
        `· ${place} of`,
      );
      await page.waitForSelector('.lesson[data-waiting=true]');
    }
    await page.focus('.rules summary');
    await page.keyboard.press(' ');
    expect(await page.$('.rules[open]')).not.toBeNull();
  });
});
