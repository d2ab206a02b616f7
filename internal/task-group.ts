/** Tracks background work, so that a shutdown can wait for it. Go: `sync.WaitGroup`. */
export class TaskGroup {
  readonly #running = new Set<Promise<unknown>>();

  /** Tracks `task` until it settles, and returns it. */
  add<T>(task: Promise<T>): Promise<T> {
    const remove = (): void => void this.#running.delete(task);
    this.#running.add(task);
    task.then(remove, remove);
    return task;
  }

  /** Resolves once no task is running, including those added in the meantime. Never rejects. */
  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.allSettled(this.#running);
  }
}
