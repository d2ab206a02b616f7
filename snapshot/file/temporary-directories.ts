import type { FileSystem } from '../../internal/files/file-system.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { asError } from '../../raft/errors.ts';

/** A snapshot's directory has this suffix while it is being written or deleted. */
export const TEMPORARY_SUFFIX = '.tmp';
const OUR_TEMPORARY_NAME = /^\d+-\d+-\d+\.tmp$/;
const FAILURE = 'failed to delete temporary snapshot directory';

/** Deletes a store's temporary directories, and remembers those that it could not delete. */
export class TemporaryDirectories {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  readonly #logger: Logger;
  readonly #undeleted = new Set<string>();

  constructor(fileSystem: FileSystem, path: string, logger: Logger) {
    this.#fileSystem = fileSystem;
    this.#path = path;
    this.#logger = logger;
  }

  /** The names of the directories that wait for {@link retry}. Nothing writes to them. */
  get undeleted(): ReadonlySet<string> {
    return this.#undeleted;
  }

  /** Deletes the directory of a snapshot that was never finished. Logs a failure, and rejects. */
  async remove(name: string): Promise<void> {
    const path = this.#fileSystem.join(this.#path, name);
    try {
      await this.#fileSystem.remove(path);
      this.#undeleted.delete(name);
    } catch (thrown) {
      this.#undeleted.add(name);
      const error = asError(thrown);
      this.#logger.error({ path, error }, FAILURE);
      throw error;
    }
  }

  /** Like {@link remove}, for a snapshot that was renamed in order to delete it. */
  async removeRenamed(name: string): Promise<void> {
    try {
      // Without this sync, a power loss could restore the old name of a half-deleted snapshot.
      await this.#fileSystem.syncDirectory(this.#path);
    } catch (thrown) {
      this.#undeleted.add(name);
      throw thrown;
    }
    await this.remove(name);
  }

  /** Tries the failed deletions again. Never rejects. */
  async retry(): Promise<void> {
    for (const name of [...this.#undeleted]) await this.removeRenamed(name).catch(() => {});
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
