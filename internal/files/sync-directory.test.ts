import { describe, expect, it } from 'vitest';
import { syncDirectory } from './sync-directory.ts';

const failure = (code: string) => Object.assign(new Error(code), { code });

/** A directory whose opening or syncing fails; says what was done to it. */
function directory(fails: { open?: string; sync?: string }) {
  const calls: string[] = [];
  const open = async () => {
    if (fails.open !== undefined) throw failure(fails.open);
    return {
      sync: async () => {
        calls.push('sync');
        if (fails.sync !== undefined) throw failure(fails.sync);
      },
      close: async () => void calls.push('close'),
    };
  };
  return { calls, open };
}

describe('syncDirectory', () => {
  it('syncs and closes', async () => {
    const { calls, open } = directory({});
    await syncDirectory(open);
    expect(calls).toEqual(['sync', 'close']);
  });

  it.each(['EACCES', 'EPERM'])('goes on when the directory may not be listed: %s', async (code) => {
    await syncDirectory(directory({ open: code }).open);
  });

  it.each(['EINVAL', 'ENOTSUP', 'EPERM', 'EBADF'])(
    'goes on when the file system cannot sync one: %s',
    async (code) => {
      const { calls, open } = directory({ sync: code });
      await syncDirectory(open);
      expect(calls).toEqual(['sync', 'close']);
    },
  );

  it.each(['EIO', 'ENOSPC', 'EDQUOT', 'EROFS'])('rejects when the disk fails: %s', async (code) => {
    await expect(syncDirectory(directory({ sync: code }).open)).rejects.toThrow(code);
    await expect(syncDirectory(directory({ open: code }).open)).rejects.toThrow(code);
  });

  it('rejects when the directory is gone', async () => {
    await expect(syncDirectory(directory({ open: 'ENOENT' }).open)).rejects.toThrow('ENOENT');
  });
});
