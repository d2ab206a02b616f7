import type { Mode, OpenMode } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';

/** Keeps each handle reachable while it is open. */
const handles = new Set<FileHandle>();

/**
 * Opens a `FileHandle` that is never garbage collected while it is open. Use it for every handle
 * that an object keeps. If the application drops that object without closing it, the descriptor
 * leaks, as in Go. Node.js 26 would otherwise throw an uncaught exception during a collection.
 */
export async function openHandle(path: string, flags: OpenMode, mode?: Mode): Promise<FileHandle> {
  // Yarn's Plug'n'Play replaces `FileHandle` by one that has no `close` event.
  for (const handle of handles) if (handle.fd === -1) handles.delete(handle);
  const handle = await open(path, flags, mode);
  handles.add(handle);
  return handle;
}
