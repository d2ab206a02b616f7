/** One simulator, as the command line runs it: seed after seed. */
export interface Search {
  /** The folders whose marked branches it should reach. */
  readonly folders: readonly string[];
  /** The folders of which it should reach every branch, marked or not. */
  readonly wholly?: readonly string[];
  /** Runs one seed. Gives what broke, for people; `null` if nothing did. */
  run(seed: number): Promise<string | null>;
  /** What all runs so far have done, in one line. */
  describe(): string;
  /** What was slow or needless in all runs so far, one line each. */
  timingReport?(): string[];
  /** What no run has reached, beside marked branches. */
  gaps?(): string[];
}
