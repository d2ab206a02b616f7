import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'puppeteer-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { addVoterAdvice } from '../../addons/admin/diagnosis/advice.ts';
import { Connection } from '../../addons/cli/connection.ts';
import { runDashboard } from '../../addons/cli/dashboard/dashboard.ts';
import { replicatedMap, startReplica } from '../../addons/replica/index.ts';
import { silentLogger } from '../../index.ts';
import { cliCommand } from '../../internal/shell-command.ts';
import { temporaryDirectory } from '../fixtures/real-world.ts';
import { freeAddress } from '../processes/cluster/ports.ts';
import { waitFor } from '../processes/cluster/wait.ts';
import { BROWSER, newProfile } from './profile.ts';

/** Regenerates the screenshots in docs/reference/cli.md, without the markup injected into names. */
const updateImages = process.env['UPDATE_IMAGES'] !== undefined;
const HTML = updateImages ? '' : '<img/src=x>`';
const LOCK = `nightly-report${HTML}`;

async function startCluster() {
  const root = await temporaryDirectory(onTestFinished);
  const peers: Record<string, string> = {};
  for (const name of ['node1', 'node2', 'node3']) peers[name + HTML] = await freeAddress();
  const starts = Object.entries(peers).map(async ([id, address], i) => {
    const map = replicatedMap<string, number>();
    const data = join(root, String(i));
    const replica = await startReplica({
      cluster: 'test',
      id,
      peers,
      data,
      machine: map,
      logger: silentLogger,
    });
    onTestFinished(() => replica.close());
    return { id, address, replica };
  });
  const servers = await Promise.all(starts);
  await servers[0]?.replica.init();
  await waitFor('ready replicas', async () => servers.every(({ replica }) => replica.ready));
  return servers;
}

function startDashboard(address: string, port = 0, stop = new AbortController()): Promise<string> {
  return new Promise((onListening, reject) => {
    const options = { address, port, allowsChanges: true, signal: stop.signal, onListening };
    const ended = Connection.use({}, (connection) => runDashboard(connection, options));
    ended.catch(reject);
    onTestFinished(() => {
      stop.abort();
      return ended;
    });
  });
}

/** Polls the text of the elements that match `selector`. */
function expectText(page: Page, selector: string) {
  const read = () => page.$$eval(selector, (all) => all.map((one) => one.textContent).join('|'));
  return expect.poll(read, { timeout: 30_000, interval: 200 });
}

/** Lets the page render between the two clicks, as a person's double-click does. */
async function doubleClick(page: Page, selector: string): Promise<void> {
  await page.hover(selector);
  for (const clickCount of [1, 2]) {
    // Puppeteer passes on `clickCount`, but does not declare it.
    const click = { button: 'left', clickCount } as const;
    await page.mouse.down(click);
    await page.mouse.up(click);
    await page.evaluate('new Promise(requestAnimationFrame)');
  }
}

/** Resizes a leader's bar to each width, and returns its visible text, marking any clipped part. */
function visibleLabels(page: Page, widths: readonly number[]): Promise<unknown> {
  return page.evaluate(`${JSON.stringify(widths)}.map((width) => {
    const bar = document.querySelector('.lane .leads');
    const before = bar.style.width;
    bar.style.width = width + 'px';
    const { right, bottom } = bar.getBoundingClientRect();
    const parts = [...bar.children].map((part) => {
      const box = part.getBoundingClientRect();
      if (box.top >= bottom) return '';
      return box.right > right ? '(clipped)' : part.textContent;
    });
    bar.style.width = before;
    return parts.join('');
  })`);
}

/** Generates load so that the charts in the screenshots have data. */
async function writeFor(seconds: number, write: () => Promise<unknown>) {
  for (let i = 0; i < seconds * 10; i += 1) {
    const length = Math.round(6 + 3 * Math.sin(i / 15));
    await Promise.all([sleep(100), ...Array.from({ length }, write)]);
  }
}

async function takeScreenshot(page: Page, name: string, width: number, scheme: string) {
  await page.setViewport({ width, height: 900 });
  await page.emulateMediaFeatures([{ name: 'prefers-color-scheme', value: scheme }]);
  await sleep(1200);
  await page.screenshot({ path: `docs/images/${name}.png`, fullPage: width > 1000 });
}

describe(`the dashboard in ${BROWSER}`, () => {
  it('shows a leader failover and applies changes after confirmation', async () => {
    await using profile = await newProfile();
    const { page, console: logged } = await profile.openTab('dev/browser/pages/echo.ts');
    const servers = await startCluster();
    const leader = () => servers.find(({ id, replica }) => replica.raft?.leaderWithID().id === id);
    const first = await waitFor('a leader', async () => leader() ?? false);
    const [one, other] = servers.filter((server) => server !== first);
    if (one === undefined || other === undefined) throw new Error('expected three servers');
    const write = () => one.replica.apply({ set: ['key', 1] });
    await one.replica.lock(LOCK);
    other.replica.lock(LOCK).catch(() => {});
    await page.goto(await startDashboard(first.address));
    await expectText(page, '.diagnosis strong').toBe('HEALTHY');
    await expectText(page, '.locks tbody tr > *').toBe(`${LOCK}|${one.id}|${other.id}`);
    await expectText(page, '.chart:first-child b').toMatch(/^\d+$/);
    if (updateImages) await writeFor(15, write);

    await first.replica.raft?.shutdown({ transferLeadership: false });
    await first.replica.close();
    await expectText(page, '.diagnosis strong').toBe('AT RISK');
    await expectText(page, '.finding').toContain(first.id);
    await expectText(page, 'tr:has([data-role=wrong]) th').toBe(first.id);
    const [second, third] = leader() === one ? [one, other] : [other, one];
    await expectText(page, '.timeline li:first-child').toContain(`${second.id} leads`);
    await expectText(page, '.timeline li').toContain(`${first.id} leads`);
    const removal = cliCommand('members remove', second.address, first.id);
    await expectText(page, '.advice code').toContain(removal);
    await expectText(page, '.advice').toContain(`if ${first.id} is permanently lost`);
    if (updateImages) {
      const writing = writeFor(16, write);
      await sleep(11_000);
      await takeScreenshot(page, 'dashboard', 1366, 'light');
      await takeScreenshot(page, 'dashboard-phone', 390, 'dark');
      await writing;
    }
    await page.setViewport({ width: 360, height: 800 });
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThan(361);
    expect(await visibleLabels(page, [10, 60, 200])).toEqual([
      '',
      'leads',
      expect.stringMatching(/^leads, term \d+$/),
    ]);

    const changes = [
      ['transfer', `Make ${third.id} the leader?`, '.timeline li:first-child', `${third.id} leads`],
      ['snapshot', 'Take a snapshot', 'dialog p', 'has a snapshot'],
      ['remove', `Remove ${first.id} from`, 'dialog p', 'is not a member'],
    ] as const;
    for (const [kind, question, selector, outcome] of changes) {
      await doubleClick(page, `[data-kind=${kind}]`);
      await expectText(page, 'dialog h3').toContain(question);
      await doubleClick(page, 'dialog .main');
      await expectText(page, selector).toContain(outcome);
      await expectText(page, 'dialog p').toContain('done:');
      if (kind === 'snapshot') {
        await doubleClick(page, 'dialog button');
      } else {
        await page.click('dialog button');
        // The button that opened the dialog disappears once the change is made.
        await expectText(page, ':focus').toBe('Servers');
      }
      await expectText(page, 'dialog').toBe('');
    }
    await expectText(page, '.members tbody th').not.toContain(first.id);
    expect(await page.$$('img')).toEqual([]);
    expect(await page.$$('canvas')).toHaveLength(4);
    expect(logged.filter((line) => /Content.Security.Policy/i.test(line))).toEqual([]);
  });

  it('shows a command in a result as code, and then returns the focus', async () => {
    await using profile = await newProfile();
    const address = (await startCluster())[0]?.address ?? '';
    const { page } = await profile.openURL(await startDashboard(address));
    // Only the removal of a Raft node gets this advice, not that of a replica.
    await page.evaluate(`{
      const { fetch } = window;
      const advice = ${JSON.stringify(addVoterAdvice(address))};
      window.fetch = async (path, init) =>
        path.startsWith('/change') ? new Response(advice) : fetch(path, init);
    }`);
    await page.locator('[data-kind=snapshot]').click();
    await page.locator('dialog .main').click();
    await expectText(page, 'dialog p:focus').toContain('start another voter');
    const result = await page.evaluate(`document.querySelector('dialog p').innerHTML`);
    const command = cliCommand('members add', address, 'NEW-ID', 'NEW-ADDRESS');
    expect.soft(result).toContain(`run <code>${command}</code>`);
    await page.click('dialog button');
    await page.waitForSelector('dialog', { hidden: true });
    expect(await page.evaluate('document.activeElement.dataset.kind')).toBe('snapshot');
  });

  it('draws axis labels as large as the text around them at every pixel ratio', async () => {
    await using profile = await newProfile();
    const url = await startDashboard((await startCluster())[0]?.address ?? '');
    for (const deviceScaleFactor of [1, 2, 3]) {
      const { page } = await profile.openURL('about:blank');
      await page.setViewport({ width: 390, height: 800, deviceScaleFactor });
      await page.goto(url);
      await page.waitForSelector('.plot');
      const ratio = await page.evaluate(`new Promise((resolve) => {
        CanvasRenderingContext2D.prototype.fillText = function () {
          const { fontSize } = getComputedStyle(document.querySelector('.plot'));
          resolve(parseFloat(this.font) / devicePixelRatio / parseFloat(fontSize));
        };
      })`);
      expect.soft(ratio, `pixel ratio ${deviceScaleFactor}`).toBeCloseTo(1, 1);
    }
  });

  it('asks an open tab for the new link after a restart, and then recovers', async () => {
    await using profile = await newProfile();
    const address = (await startCluster())[0]?.address ?? '';
    const stop = new AbortController();
    const { page } = await profile.openURL(await startDashboard(address, 0, stop));
    await expectText(page, '.diagnosis strong').toBe('HEALTHY');
    stop.abort();
    await expectText(page, '.alarm').toContain('is not responding');
    const url = await startDashboard(address, Number(new URL(page.url()).port));
    await expectText(page, '.alarm').toContain('Open the full link');
    expect(await page.title()).toContain('NO DATA');
    // The links differ only in the fragment, so the browser does not load the page again.
    await page.evaluate(`location.href = ${JSON.stringify(url)}`);
    await page.waitForSelector('main:not(.stale)');
    await expectText(page, '.alarm').toBe('');
    await expectText(page, '.chart:first-child b').toMatch(/^\d+$/);
  });

  it('shows a lone write as a dot, and no commit latency while the cluster is idle', async () => {
    await using profile = await newProfile();
    const servers = await startCluster();
    const { page } = await profile.openURL(await startDashboard(servers[0]?.address ?? ''));
    await expectText(page, '.chart:first-child b').toBe('0');
    await page.evaluate(`{
      const { arc } = Path2D.prototype;
      Path2D.prototype.arc = function (...args) {
        window.hasDrawnDot = true;
        arc.apply(this, args);
      };
    }`);
    const leader = servers.find(({ id, replica }) => replica.raft?.leaderWithID().id === id);
    await leader?.replica.raft?.barrier(0);
    await page.waitForFunction('window.hasDrawnDot');
    await expectText(page, '.chart:nth-child(2) b').toBe('–');
  });

  it('stays DOWN when the last server stops', async () => {
    await using profile = await newProfile();
    const servers = await startCluster();
    const { page } = await profile.openURL(await startDashboard(servers[0]?.address ?? ''));
    await expectText(page, '.diagnosis strong').toBe('HEALTHY');
    for (const { replica } of servers) {
      await replica.raft?.shutdown({ transferLeadership: false });
      await replica.close();
    }
    await expectText(page, '.finding').toContain('No server returned its status.');
    await expectText(page, '.diagnosis strong').toBe('DOWN');
    await expectText(page, '.advice').toContain('again with its data');
    await expectText(page, '.advice').not.toContain('Raft port');
  });
});
