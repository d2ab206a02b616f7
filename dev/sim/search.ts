/** A simulator that the CLI runs over a sequence of seeds. */
export interface Search {
  /** Runs one seed. Returns a description of the failure, or `null` if it passed. */
  run(seed: number): Promise<string | null>;
  /** Summarizes all runs so far. */
  describe(): string;
}
