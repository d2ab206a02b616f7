import { describe, expect, it } from 'vitest';
import { BROWSER, newProfile } from './profile.ts';

const path = 'dev/browser/pages/ground.ts';
type Ground = typeof import('./pages/ground.ts');

describe(`a page in ${BROWSER}`, () => {
  it('is called, and answers, fails and logs', async () => {
    await using profile = await newProfile();
    const tab = await profile.openTab<Ground>(path);
    expect(await tab.call('add', 1, 2)).toBe(3);
    await expect(tab.call('fail')).rejects.toThrow('as asked');
    await tab.call('say', 'hello');
    expect(tab.console).toEqual(['hello']);
  });

  it('shares its storage with tabs of its profile only', async () => {
    await using profile = await newProfile();
    const first = await profile.openTab<Ground>(path);
    expect(await first.call('keep', 'key', 'first')).toBeNull();
    await first.close();
    const second = await profile.openTab<Ground>(path);
    expect(await second.call('keep', 'key', 'second')).toBe('first');
    await using other = await newProfile();
    const stranger = await other.openTab<Ground>(path);
    expect(await stranger.call('keep', 'key', 'stranger')).toBeNull();
  });

  it('fails the test with an error that nothing has caught', async () => {
    await using profile = await newProfile();
    const tab = await profile.openTab<Ground>(path);
    await tab.call('failLater');
    // Firefox may report the error after the answer to the call.
    await expect.poll(() => tab.errors, { timeout: 120_000 }).not.toEqual([]);
    await expect(tab.close()).rejects.toThrow('as asked');
  });
});
