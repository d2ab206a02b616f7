import { WorkerThread } from '../../internal/worker-thread.ts';
import type { FileSummary, FileWorkers } from './state-file.ts';

/** The thread that verifies snapshot files. It exists only while checksums are being computed. */
let checksumThread: Promise<WorkerThread<FileWorkers>> | null = null;
let runningChecksums = 0;

/**
 * Computes a file's CRC-64 off the main thread. Concurrent calls are interleaved rather than queued,
 * and builds have their own threads, so one Raft group never waits for another's snapshot.
 */
export async function checksumInThread(path: string): Promise<FileSummary> {
  checksumThread ??= WorkerThread.start({
    entry: 'checksum',
    concurrentTasks: Number.MAX_SAFE_INTEGER,
  });
  runningChecksums += 1;
  let thread: WorkerThread<FileWorkers> | undefined;
  try {
    thread = await checksumThread;
    return await thread.run('checksumOf', path);
  } finally {
    runningChecksums -= 1;
    if (runningChecksums === 0) {
      checksumThread = null;
      await thread?.terminate();
    }
  }
}
