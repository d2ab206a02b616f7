import { readdir, readFile } from 'node:fs/promises';
import { type Profiler, Session } from 'node:inspector';

/** Where marks are whose branches the simulator of Raft reaches. */
export const MARKED_IN_RAFT: readonly string[] = [
  'raft/core/',
  'raft/runtime/',
  'snapshot/',
  'store/',
  'transport/',
];
/** The comment in or after a branch that handles a fault or a reached limit, and says which. */
const MARK = /\/\/ (?:Fault|Limit): (.+)$/gm;

/** A branch that handles a fault, or a limit that is reached. */
export interface Branch {
  /** What has gone wrong or is full, in the words of its mark. */
  readonly what: string;
  /** Where its code is: a position that is run whenever the branch is. */
  readonly offset: number;
}

/**
 * The branches that a source marks. A mark behind a statement means that statement; any other means
 * the code that follows.
 */
export function markedBranches(source: string): Branch[] {
  return [...source.matchAll(MARK)].map((mark) => {
    const before = source.slice(0, mark.index).trimEnd();
    const isBehind =
      before.endsWith(';') && !source.slice(before.length, mark.index).includes('\n');
    if (isBehind) return { what: mark[1] ?? '', offset: before.length - 1 };
    const after = mark.index + mark[0].length;
    return { what: mark[1] ?? '', offset: after + source.slice(after).search(/\S/) };
  });
}

/** The sources in some directories, beside this file as it was built. */
export async function markedSources(paths: readonly string[]): Promise<URL[]> {
  const found: URL[] = [];
  for (const path of paths) {
    const directory = new URL(`../../${path}`, import.meta.url);
    const all = await readdir(directory, { recursive: true });
    const names = all.filter((name) => /(?<!\.test|\.d)\.[jt]s$/.test(name));
    found.push(...names.sort().map((name) => new URL(name, directory)));
  }
  return found;
}

/** True when the smallest block around a position was run. */
export function isReached(
  functions: readonly Pick<Profiler.FunctionCoverage, 'ranges'>[],
  offset: number,
): boolean {
  let smallest = Number.POSITIVE_INFINITY;
  let reached = false;
  for (const { startOffset, endOffset, count } of functions.flatMap(({ ranges }) => ranges)) {
    const size = endOffset - startOffset;
    if (offset < startOffset || offset >= endOffset || size > smallest) continue;
    smallest = size;
    reached = count > 0;
  }
  return reached;
}

/** Watches which of the marked branches run in this process. */
export class BranchWatch {
  readonly #session = new Session();

  /** Begins to watch. What was run before is not seen again: begin before the first node does. */
  constructor() {
    this.#session.connect();
    this.#session.post('Profiler.enable');
    this.#session.post('Profiler.startPreciseCoverage', { callCount: false, detailed: true });
  }

  /** Ends, and names every marked branch in these directories that was never run. */
  async unreached(paths: readonly string[]): Promise<string[]> {
    const scripts = await this.#take();
    this.#session.disconnect();
    const missing: string[] = [];
    for (const url of await markedSources(paths)) {
      const run = scripts.find((script) => script.url === url.href)?.functions ?? [];
      const name = url.pathname.replace(/^.*\/|\.[jt]s$/g, '');
      for (const { what, offset } of markedBranches(await readFile(url, 'utf8'))) {
        if (!isReached(run, offset)) missing.push(`${name}: ${what}`);
      }
    }
    return missing;
  }

  #take(): Promise<readonly Profiler.ScriptCoverage[]> {
    return new Promise((resolve, reject) => {
      this.#session.post('Profiler.takePreciseCoverage', (error, answer) => {
        if (error === null) resolve(answer.result);
        else reject(error);
      });
    });
  }
}
