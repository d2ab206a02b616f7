import type { JournalRequest } from './model/history.ts';

/** A command of the {@link Journal}. */
export interface JournalCommand extends JournalRequest {
  readonly words: string[];
  readonly padding: string;
}

/**
 * A user's state machine that appends a line for each command. It changes its one object in place,
 * and gives that same object to callers and to snapshots. Each version has its own snapshot format.
 */
export class Journal {
  /** The version of this code. */
  readonly version: number;
  state: { readonly lines: string[] } = { lines: [] };
  /** The highest version under which it had to apply or restore. */
  highestVersion = 0;
  /** The version of its last command. */
  lastVersion = 0;
  restores = 0;
  readonly #delay: () => Promise<void> | null;

  /** @param delay is asked before each command and restore whether it takes time */
  constructor(version: number, delay: () => Promise<void> | null) {
    this.version = version;
    this.#delay = delay;
  }

  parseCommand(value: unknown, version: number): JournalCommand {
    const { words, padding, returnsError, onlyVersion } = Object(value);
    if (!Array.isArray(words)) throw new Error('expected a command with words');
    if ((onlyVersion ?? version) !== version) throw new Error(`expected version ${onlyVersion}`);
    return { words, padding, returnsError, onlyVersion };
  }

  apply({ words, returnsError }: JournalCommand, _log: unknown, version: number): unknown {
    this.highestVersion = Math.max(this.highestVersion, version);
    this.lastVersion = version;
    const append = (): unknown => {
      this.state.lines.push(`${words.splice(0).join('+')}@${version}`);
      return returnsError ? Object.assign(new Error('no'), { code: 'ERR_JOURNAL' }) : this.state;
    };
    return this.#delay()?.then(append) ?? append();
  }

  snapshot(version: number): unknown[] {
    return [{ [`linesOfVersion${version}`]: this.state.lines }];
  }

  parseItem(item: unknown, version: number): string[] {
    return Object(item)[`linesOfVersion${version}`] ?? ['an item of another version'];
  }

  async restore(items: AsyncIterable<string[]>, version: number): Promise<void> {
    this.highestVersion = Math.max(this.highestVersion, version);
    this.restores += 1;
    for await (const lines of items) {
      await this.#delay();
      this.state = { lines };
    }
  }
}
