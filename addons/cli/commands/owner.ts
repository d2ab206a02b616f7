import { lstat, readdir, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ASIDE } from '../../../internal/files/aside.ts';
import { shellCommand } from '../../../internal/shell-command.ts';
import { LOST_AND_FOUND, SNAPSHOTS } from '../../admin/stored/data-paths.ts';
import { isLink } from '../../admin/stored/links.ts';
import type { Terminal } from '../terminal/terminal.ts';

const ROOT_UID = 0;

async function hasRootOwnedFile(directory: string): Promise<boolean> {
  for (const name of await readdir(directory).catch(() => [])) {
    if (name === ASIDE || name === LOST_AND_FOUND) continue;
    const path = join(directory, name);
    const found = await lstat(path);
    // The owner of a link has no effect.
    if (found.isSymbolicLink()) continue;
    if (found.uid === ROOT_UID || (found.isDirectory() && (await hasRootOwnedFile(path))))
      return true;
  }
  return false;
}

async function warnAbout(directory: string, terminal: Terminal): Promise<void> {
  if (!(await hasRootOwnedFile(directory))) return;
  const { uid, gid } = await stat(directory);
  const chown = shellCommand('chown -R', uid === ROOT_UID ? 'USER' : `${uid}:${gid}`, directory);
  terminal.note(`warning: files in ${directory} belong to root`);
  terminal.note(`do: unless the server runs as root, run \`${chown}\``);
}

/** Warns about root-owned files, which stop a non-root server from starting. */
export async function warnIfRootOwned(directory: string, terminal: Terminal): Promise<void> {
  if (terminal.isRoot !== true) return;
  await warnAbout(directory, terminal);
  // `chown -R` does not follow links.
  const snapshots = join(directory, SNAPSHOTS);
  if (await isLink(snapshots)) await warnAbout(await realpath(snapshots), terminal);
}
