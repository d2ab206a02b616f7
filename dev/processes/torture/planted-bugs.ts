import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { mutants } from '../../planted-bugs/index.ts';
import { editsOf, type Planting } from '../../planted-bugs/mutant.ts';
import { buildPlanted } from '../../planted-bugs/plant.ts';
import { testedBugs } from '../e2e/planted-bugs.ts';
import type { Rule } from './rules.ts';

/** A bug planted in every node of ours, to see that torture finds it. */
export type PlantedBug = Planting & {
  readonly name: string;
  /** What goes wrong, in one sentence. */
  readonly title: string;
  /** The fault that brings it to light. */
  readonly fault: string;
  /** The rules of which one must catch it: a crash does not count. */
  readonly caughtBy: readonly Rule[];
};

/** A bug that the simulator or a test has to find as well. */
function known(name: string, fault: string, caughtBy: readonly Rule[]): PlantedBug {
  const plant = [...mutants, ...testedBugs].find((one) => one.name === name);
  if (plant === undefined) throw new Error(`there is no bug called ${name}`);
  return { name, title: plant.title, edits: editsOf(plant), fault, caughtBy };
}

/** What `--plant` can name. */
export const plantedBugs: readonly PlantedBug[] = [
  known('commit-quorum-off-by-one', 'a partition', ['linearizable-history', 'equal-states']),
  known('entry-checksum-unread', 'a damaged record', ['damage-is-named']),
  known('directory-not-locked', 'a second process', ['one-process-a-directory']),
  {
    name: 'tail-lost-at-restart',
    title: 'a node forgets the last entries of its log when it starts again',
    file: 'dev/processes/peer/node.ts',
    find: "  const opened = await openStore(options.store, path.join(options.data, 'raft'));\n",
    replace:
      "  const opened = await openStore(options.store, path.join(options.data, 'raft'));\n" +
      '  const last = await opened.lastIndex();\n' +
      '  if (last > 20) await opened.deleteRange(last - 19, last);\n',
    fault: 'kill -9 of all',
    caughtBy: ['linearizable-history', 'equal-states'],
  },
  {
    name: 'read-from-anybody',
    title: 'every node serves linear reads, leader or not',
    file: 'dev/processes/peer/ops.ts',
    find: "  if (mode === 'index') await raft.readIndex();\n",
    replace: '',
    fault: 'slow links',
    caughtBy: ['linearizable-history'],
  },
  {
    name: 'key-lost-at-restore',
    title: 'a state machine loses a key when it is restored from a snapshot',
    file: 'dev/processes/peer/state.ts',
    find: '    this.#data = data;\n',
    replace:
      '    this.#data = data;\n' +
      '    const [first] = data.snapshot();\n' +
      '    if (first !== undefined) data.delete(first[0]);\n',
    fault: 'kill -9',
    caughtBy: ['linearizable-history', 'equal-states'],
  },
  {
    name: 'strangers-pile-up',
    title: 'a transport keeps every connection that is opened',
    file: 'transport/network/connection-limits.ts',
    find: '    if (this.#connections.size <= this.#limits.maxConnections) return;\n',
    replace: '    if (this.#connections.size > 0) return;\n',
    fault: 'strangers at the ports',
    caughtBy: ['bounded-connections'],
  },
];

/** Below the repository, where the packages are found, and never in a package. */
const FOLDER = 'dist/planted';

/** Builds a peer with the bug, lets `use` have its path, and removes it. */
export async function withPlanted(
  bug: Planting & { readonly name: string },
  use: (program: string) => Promise<void>,
): Promise<void> {
  const folder = join(process.cwd(), FOLDER, bug.name);
  await mkdir(folder, { recursive: true });
  try {
    const program = join(folder, 'peer.js');
    await buildPlanted('dev/processes/peer/main.ts', program, editsOf(bug));
    await use(program);
  } finally {
    await rm(folder, { recursive: true });
  }
}
