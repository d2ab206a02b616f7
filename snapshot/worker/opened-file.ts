import { hasMethod } from '../../internal/has-method.ts';
import { FileSnapshotReader } from '../file/file-snapshot-reader.ts';
import type { StateFile } from '../file/state-file.ts';

function wrapped(reader: AsyncIterable<Uint8Array>): unknown {
  return hasMethod(reader, 'wrappedReadCloser') ? reader.wrappedReadCloser() : reader;
}

/** The file behind what `FSM.restore` was given; null when there is none that a thread can open. */
export function stateFileOf(reader: AsyncIterable<Uint8Array>): StateFile | null {
  const store = wrapped(reader);
  return store instanceof FileSnapshotReader ? store.stateFile : null;
}
