import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { BROWSER, newProfile, type Profile } from '../../dev/browser/profile.ts';
import { ROOT } from '../../dev/root.ts';

/** The port of the page; the next 13 are those of the servers. */
const FIRST_PORT = 18_100;

/** Opens the list, and gives functions for what a person does there. */
async function openList(profile: Profile, url: string) {
  const tab = await profile.openTab('dev/browser/pages/ground.ts');
  const { page } = tab;
  await page.goto(url);
  return {
    page,
    /** Leaves the list. Returns the errors of the page. */
    leave: async () => {
      await page.goto('about:blank');
      return tab.errors.splice(0);
    },
    until: (text: string, selector = 'body') =>
      page.waitForFunction(
        (wanted, where) => document.querySelector<HTMLElement>(where)?.textContent.includes(wanted),
        {},
        text,
        selector,
      ),
    /** Clicks as soon as the button is there: each change draws a new one. */
    stopLeader: () =>
      page.waitForFunction(() => {
        const button = document.querySelector<HTMLElement>('[data-role=leads] button');
        button?.click();
        return button !== null;
      }),
    add: async (text: string) => {
      await page.type('#text', text);
      await page.keyboard.press('Enter');
    },
  };
}

it(`the shopping list is followed, written and kept by pages: ${BROWSER}`, async () => {
  const data = await mkdtemp(join(tmpdir(), 'quorate-list-'));
  const port = FIRST_PORT;
  const url = `http://127.0.0.1:${port}`;
  const program = join(ROOT, 'dist/examples/browser/main.js');
  const servers = fork(program, [String(port), data], { stdio: 'pipe' });
  const ended = once(servers, 'exit');
  try {
    if (servers.stdout !== null) await once(servers.stdout, 'data');
    await using profile = await newProfile();
    await using otherProfile = await newProfile();
    const list = await openList(profile, url);
    const other = await openList(otherProfile, url);
    await list.until('Up to date');
    await list.add('Bread');
    await other.until('Bread', '#items');

    // The leader dies, and the others go on.
    await list.stopLeader();
    await list.add('Milk');
    await other.until('Milk', '#items');

    // A second tab cannot use the store of the first one, and says so.
    const second = await openList(profile, url);
    await second.until('The list is open in another tab', '#state');
    await second.page.close();

    // Without any server, a page that is opened again has its copy, and later what it missed.
    for (const name of ['a', 'b', 'c']) {
      await other.page.evaluate((server) => fetch(`/stop/${server}`, { method: 'POST' }), name);
    }
    await list.page.reload();
    await list.until('lines from this browser, before any server was asked');
    await list.until('Bread', '#items');
    await list.until('No server can be reached', '#state');
    for (const name of ['a', 'b', 'c']) {
      await other.page.evaluate((server) => fetch(`/start/${server}`, { method: 'POST' }), name);
    }
    await other.add('Apples');
    await list.until('Apples', '#items');
    expect([...(await list.leave()), ...(await other.leave())]).toEqual([]);
  } finally {
    servers.kill('SIGTERM');
    await ended;
    await rm(data, { recursive: true, force: true });
  }
});
