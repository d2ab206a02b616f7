import type { FileSystem } from '../../internal/files/file-system.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { asError } from '../../raft/errors.ts';

/** A snapshot's directory has this suffix while it is being written or deleted. */
export const TEMPORARY_SUFFIX = '.tmp';
const OUR_TEMPORARY_NAME = /^\d+-\d+-\d+\.tmp$/;
const FAILURE = 'failed to delete temporary snapshot directory';

/** Tracks a store's temporary directories by name, until they are finished or deleted. */
export class TemporaryDirectories {
  /** Those that are being written or deleted. */
  readonly inUse = new Set<string>();
  /** Those whose deletion has failed, and that wait for {@link retry}. */
  readonly undeleted = new Set<string>();
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  readonly #logger: Logger;

  constructor(fileSystem: FileSystem, path: string, logger: Logger) {
    this.#fileSystem = fileSystem;
    this.#path = path;
    this.#logger = logger;
  }

  /** Deletes a temporary directory. Logs a failure, and rejects. */
  async remove(name: string, wasRenamed = false): Promise<void> {
    const path = this.#fileSystem.join(this.#path, name);
    try {
      // Without this sync, a power loss could restore the old name of a half-deleted snapshot.
      if (wasRenamed) await this.#fileSystem.syncDirectory(this.#path);
      await this.#fileSystem.remove(path);
      this.undeleted.delete(name);
    } catch (thrown) {
      this.undeleted.add(name);
      const error = asError(thrown);
      this.#logger.error({ path, error }, FAILURE);
      throw error;
    } finally {
      this.inUse.delete(name);
    }
  }

  /** Deletes a finished snapshot. It is renamed first, so that a crash leaves none half deleted. */
  async reap(id: string): Promise<void> {
    const path = this.#fileSystem.join(this.#path, id);
    await this.#fileSystem.rename(path, path + TEMPORARY_SUFFIX);
    this.inUse.add(id + TEMPORARY_SUFFIX);
    await this.remove(id + TEMPORARY_SUFFIX, true);
  }

  /** Tries the failed deletions again. Never rejects. */
  async retry(): Promise<void> {
    for (const name of [...this.undeleted]) await this.remove(name, true).catch(() => {});
  }

  /** Deletes what a crash has left behind. Never rejects. */
  async removeLeftovers(): Promise<void> {
    try {
      for (const { name, isDirectory } of await this.#fileSystem.list(this.#path)) {
        if (!isDirectory || !OUR_TEMPORARY_NAME.test(name)) continue;
        this.#logger.warn({ name }, 'found temporary snapshot');
        await this.remove(name).catch(() => {});
      }
    } catch (thrown) {
      this.#logger.error({ path: this.#path, error: asError(thrown) }, FAILURE);
    }
  }
}
