import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { TestCA } from '../../fixtures/certificates.ts';
import { keysOf } from '../cluster/writers.ts';
import { SmallDisk } from '../faults/small-disk.ts';
import { Drill, NAMES } from './drill.ts';

// Each drill breaks a cluster, checks the CLI's diagnosis, and follows the suggested remedy.

const MIB = 1024 * 1024;

it('diagnoses and recovers from a crashed follower', async () => {
  const drill = await Drill.start();
  await drill.waitForStatus(/^HEALTHY .* a \S+ leader/);
  await drill.cluster.stop('c');
  await drill.write(5);
  const output = await drill.waitForStatus(/^AT RISK .* c is down: /);
  expect(output).toContain('start c again');
  await drill.cluster.start('c');
  expect(await drill.lostKeys()).toEqual([]);
});

it('diagnoses and recovers from a slow apply()', async () => {
  const drill = await Drill.start({ c: { bug: 'slow' } });
  await drill.waitForStatus(/ a \S+ leader/);
  await drill.write(400);
  const output = await drill.waitForStatus(/c applies slowly \(.* per write\), and is .* behind/);
  expect(output).toContain('make apply() and its listeners faster on c');
  await drill.restart('c');
  expect(await drill.lostKeys()).toEqual([]);
});

it('diagnoses and recovers from losing two of three disks', async () => {
  const drill = await Drill.start();
  await drill.waitForStatus(/^HEALTHY/);
  // Make sure that the survivor has every acknowledged write.
  await keysOf(drill.cluster, 'a');
  await Promise.all([drill.loseDisk('b'), drill.loseDisk('c')]);
  await drill.cluster.start('b');
  const output = await drill.waitForStatus(/^DOWN .*b is a voter, but has no data/);
  expect((await drill.quorate('status', drill.address('a'))).code).toBe(3);
  expect(output).toMatch(/recover from a.*#recovering-from-quorum-loss/);
  await drill.cluster.stop('a', 'SIGTERM');
  expect(await drill.quorate('recover', drill.data('a'), '--yes')).toMatchObject({ code: 0 });
  await drill.cluster.start('a');
  await drill.cluster.start('c');
  expect(await drill.lostKeys()).toEqual([]);
});

it('diagnoses and recovers from a non-deterministic state machine', async () => {
  const drill = await Drill.start({ c: { bug: 'clock' } });
  await drill.put('stamp');
  await drill.waitForStatus(/^HEALTHY/);
  const { code, text } = await drill.quorate('compare', drill.address('a'));
  expect(text).toContain('stamp');
  expect(text).toMatch(/do: to replace the data of c, follow/);
  expect(code).toBe(1);
  const backup = await drill.quorate('backup', drill.address('a'), `${drill.data('a')}.snap`);
  expect(backup).toMatchObject({ code: 0 });
  await drill.cluster.stop('c', 'SIGTERM');
  await rename(drill.data('c'), `${drill.data('c')}.old`);
  await drill.restart('c');
  await drill.removeEmptyVoter('c');
  expect(await drill.lostKeys()).toEqual([]);
  expect(await drill.quorate('compare', drill.address('a'))).toMatchObject({ code: 0 });
});

it('diagnoses and recovers from a command that makes apply() throw', async () => {
  const throws = { bug: 'throws' } as const;
  const drill = await Drill.start({ a: throws, b: throws, c: throws });
  await drill.waitForStatus(/^HEALTHY .* a \S+ leader/);
  await drill.cluster.request('a', 'write', { key: 'poison' }).catch(() => {});
  await drill.waitForStatus(/run `npx --no-install quorate status DIR` on its machine/);
  const output = await drill.waitForStatus(/the order has no customer/, drill.data('a'));
  expect(output).toMatch(/fix apply\(\).*#the-state-machine-throws/);
  await Promise.all(NAMES.map((name) => drill.restart(name)));
  expect(await drill.lostKeys()).toEqual([]);
});

it('diagnoses and recovers from a full disk', async ({ skip }) => {
  const drill = await Drill.start();
  await drill.waitForStatus(/^HEALTHY .* a \S+ leader/);
  await drill.loseDisk('c');
  const disk = await SmallDisk.mount(drill.data('c'), 512 * MIB);
  if (disk === null) return skip('no permission to mount a tmpfs');
  try {
    await drill.cluster.start('c');
    await drill.removeEmptyVoter('c');
    await drill.waitForStatus(/^HEALTHY/);
    await disk.fill();
    const output = await drill.waitForStatus(/^AT RISK .* c \S+ FULL/);
    expect(output).toContain('enlarge the disk of c');
    await drill.write(4, MIB / 2);
    await disk.drain();
    expect(await drill.lostKeys()).toEqual([]);
  } finally {
    await drill.cluster.stop('c');
    await disk.unmount();
  }
});

it('warns about an expiring certificate until it is renewed', async () => {
  const ca = await TestCA.create('drill');
  const validFor = async (validDays: number) => ({
    tls: await ca.member({ validDays, ageDays: 90 - validDays }),
  });
  const a = await validFor(90);
  const b = await validFor(6);
  const c = await validFor(90);
  const drill = await Drill.start({ a, b, c });
  for (const [part, pem] of Object.entries(await ca.member())) {
    const file = join(drill.cluster.directory, part);
    await writeFile(file, String(pem));
    drill.flags.push(`--tls-${part}`, file);
  }
  const output = await drill.waitForStatus(/b's certificate, CA or CRL expires on \d{4}-\d\d-\d\d/);
  expect(output).toMatch(/renew the one that b's log warns about:.*2\. call replica\.setTLS\(\)/s);
  await drill.restart('b', { tls: await ca.member() });
  expect(await drill.lostKeys()).toEqual([]);
});
