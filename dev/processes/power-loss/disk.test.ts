import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../internal/random.ts';
import { temporaryDirectory } from '../../fixtures/real-world.ts';
import { type Loss, RecordedDisk } from './disk.ts';
import { parseTrace } from './system-calls.ts';

let scratch = '';
let count = 0;

beforeEach(async () => {
  scratch = await temporaryDirectory(onTestFinished);
});

const hex = (text: string) => `"${[...Buffer.from(text)].map(hexOf).join('')}"`;
const hexOf = (byte: number) => `\\x${byte.toString(16).padStart(2, '0')}`;
const opened = (path: string, fd: number, flags = 'O_RDWR|O_CREAT') =>
  `1 openat(AT_FDCWD, ${hex(path)}, ${flags}) = ${fd}`;
const wrote = (fd: number, text: string, offset: number) =>
  `1 pwrite64(${fd}</d/f>, ${hex(text)}, ${text.length}, ${offset}) = ${text.length}`;

/** Replays trace lines on a disk rooted at /d. */
function replay(lines: readonly string[], ignoresSyncs = false): RecordedDisk {
  const disk = new RecordedDisk('/d', ignoresSyncs);
  for (const call of parseTrace(lines.join('\n'))) disk.applyCall(call);
  return disk;
}

/** Returns the files that survive power loss. */
async function survivingFiles(
  disk: RecordedDisk,
  loss: Loss = 'dropped',
  seed = 1,
): Promise<Record<string, string>> {
  count += 1;
  const target = join(scratch, `${count}`);
  await disk.writeCrashImage(target, loss, seededRandom(seed));
  const names = await readdir(target, { recursive: true, withFileTypes: true });
  const files = names.filter((name) => name.isFile());
  const entries = files.map(async ({ parentPath, name }) => {
    const path = join(parentPath, name);
    return [path.slice(target.length + 1), await readFile(path, 'latin1')];
  });
  return Object.fromEntries(await Promise.all(entries));
}

/** Opens /d/f as descriptor 3 and makes its directory entry durable. */
const BEGIN = [opened('/d/f', 3), opened('/d', 4, 'O_RDONLY'), '1 fsync(4</d>) = 0'];

describe('RecordedDisk', () => {
  it('loses unsynced data and directory entries', async () => {
    const disk = replay([opened('/d/f', 3), wrote(3, 'old', 0)]);
    expect(await survivingFiles(disk)).toEqual({});
    expect(await survivingFiles(disk, 'kept')).toEqual({ f: 'old' });
    expect(await survivingFiles(replay([...BEGIN, wrote(3, 'old', 0)]))).toEqual({ f: '' });
    const synced = replay([...BEGIN, wrote(3, 'old', 0), '1 fdatasync(3</d/f>) = 0']);
    expect(await survivingFiles(synced)).toEqual({ f: 'old' });
  });

  it('persists only the writes that preceded a sync, once the sync returns', async () => {
    const lines = [
      ...BEGIN,
      wrote(3, 'aa', 0),
      '2 fdatasync(3</d/f> <unfinished ...>',
      wrote(3, 'bb', 2),
    ];
    expect(await survivingFiles(replay(lines))).toEqual({ f: '' });
    const finished = replay([...lines, '2 <... fdatasync resumed>) = 0']);
    expect(await survivingFiles(finished)).toEqual({ f: 'aa' });
    expect(await survivingFiles(finished, 'kept')).toEqual({ f: 'aabb' });
  });

  it('persists an O_DSYNC write once it returns, without persisting other writes', async () => {
    const lines = [...BEGIN, opened('/d/f', 5, 'O_WRONLY|O_DSYNC'), wrote(3, 'aa', 0)];
    const begun = `2 pwrite64(5</d/f>, ${hex('bb')}, 2, 2 <unfinished ...>`;
    expect(await survivingFiles(replay([...lines, begun]))).toEqual({ f: '' });
    const finished = [...lines, begun, '2 <... pwrite64 resumed>) = 2'];
    expect(await survivingFiles(replay(finished))).toEqual({ f: '\0\0bb' });
  });

  it('persists nothing when it ignores syncs', async () => {
    const lines = [...BEGIN, wrote(3, 'old', 0), '1 fdatasync(3</d/f>) = 0'];
    expect(await survivingFiles(replay(lines, true))).toEqual({});
  });

  it('tears writes only at 512-byte sector boundaries', async () => {
    const old = 'a'.repeat(1536);
    const fresh = 'b'.repeat(1536);
    const lines = [...BEGIN, wrote(3, old, 0), '1 fdatasync(3</d/f>) = 0', wrote(3, fresh, 0)];
    const disk = replay(lines);
    const seen = new Set<string>();
    for (let seed = 1; seed <= 60; seed += 1) {
      const { f = '' } = await survivingFiles(disk, 'torn', seed);
      expect(f).toMatch(/^(a{512}|b{512}){3}$/);
      seen.add(f);
    }
    expect(seen.size).toBe(8);
  });

  it('persists a rename when its directory is synced, and ignores failed renames', async () => {
    const renamed = (result: number) => `1 rename(${hex('/d/f')}, ${hex('/d/g')}) = ${result}`;
    const lines = [...BEGIN, wrote(3, 'x', 0), '1 fsync(3</d/f>) = 0'];
    expect(await survivingFiles(replay([...lines, renamed(-1), '1 fsync(4</d>) = 0']))).toEqual({
      f: 'x',
    });
    expect(await survivingFiles(replay([...lines, renamed(0)]))).toEqual({ f: 'x' });
    expect(await survivingFiles(replay([...lines, renamed(0), '1 fsync(4</d>) = 0']))).toEqual({
      g: 'x',
    });
  });

  it('persists each half of a rename between directories with its own directory', async () => {
    const lines = [
      `1 mkdir(${hex('/d/e')}, 0700) = 0`,
      ...BEGIN,
      `1 rename(${hex('/d/f')}, ${hex('/d/e/f')}) = 0`,
      opened('/d/e', 5, 'O_RDONLY'),
    ];
    const names = async (...syncs: string[]) =>
      Object.keys(await survivingFiles(replay([...lines, ...syncs]))).sort();
    const [source, target] = ['1 fsync(4</d>) = 0', '1 fsync(5</d/e>) = 0'];
    expect(await names()).toEqual(['f']);
    expect(await names(source)).toEqual([]);
    expect(await names(target)).toEqual([join('e', 'f'), 'f']);
    expect(await names(source, target)).toEqual([join('e', 'f')]);
  });

  it('truncates files on ftruncate and O_TRUNC', async () => {
    const lines = [...BEGIN, wrote(3, 'old', 0), '1 fdatasync(3</d/f>) = 0'];
    const cut = replay([...lines, '1 ftruncate(3</d/f>, 1) = 0']);
    expect([await survivingFiles(cut), await survivingFiles(cut, 'kept')]).toEqual([
      { f: 'old' },
      { f: 'o' },
    ]);
    const emptied = replay([...lines, opened('/d/f', 5, 'O_WRONLY|O_CREAT|O_TRUNC')]);
    expect([await survivingFiles(emptied), await survivingFiles(emptied, 'kept')]).toEqual([
      { f: 'old' },
      { f: '' },
    ]);
  });

  it('throws on unsupported calls and failed syncs, but only within its directory', () => {
    expect(() => replay([...BEGIN, '1 fallocate(3</d/f>, 0, 0, 9) = 0'])).toThrow('fallocate');
    replay([...BEGIN, '1 fallocate(9</e/f>, 0, 0, 9) = 0']);
    expect(() => replay([...BEGIN, '1 fsync(3</d/f>) = -1'])).toThrow('fsync failed');
  });
});
