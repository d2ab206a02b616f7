/** A data directory can keep its snapshots on another disk, behind a symbolic link. */
import { lstat, readlink, realpath, stat } from 'node:fs/promises';
import { join, sep } from 'node:path';
import { nullIfMissing } from '../../../store/internal.ts';

export async function isLink(path: string): Promise<boolean> {
  return (await lstat(path).catch(nullIfMissing))?.isSymbolicLink() === true;
}

/** Describes `path` if it is a link to nothing, as it is while the other disk is not mounted. */
export async function describeBrokenLink(path: string): Promise<string | null> {
  if (!(await isLink(path)) || (await stat(path).catch(nullIfMissing)) !== null) return null;
  return `${path} is a link to ${await readlink(path)}, which does not exist`;
}

export function isInside(directory: string, path: string): boolean {
  return join(path, sep).startsWith(join(directory, sep));
}

/** True if `path`, which is in `directory`, is really stored elsewhere. */
export async function leadsOutside(directory: string, path: string): Promise<boolean> {
  const real = await realpath(path).catch(nullIfMissing);
  return real !== null && !isInside(await realpath(directory), real);
}
