import { existsSync } from 'node:fs';
import { randomInteger, seededRandom } from '../../../internal/random.ts';
import type { NodeSpec } from '../cluster/process-cluster.ts';
import type { StoreName } from '../peer/stores.ts';
import type { FaultContext } from './fault-context.ts';
import { strike } from './faults.ts';
import { checkRules, FREQUENT_SNAPSHOTS, underLoad } from './under-load.ts';

const MINUTE_MS = 60_000;
const VOTERS = ['n1', 'n2', 'n3', 'n4', 'n5'];

/** How to torture. */
export interface TortureOptions {
  /** It ends after this time or after so many faults, whichever comes first. */
  readonly minutes: number;
  readonly rounds: number;
  readonly seed: number;
  /** The log store of our nodes. */
  readonly store: StoreName;
  /** Names of faults. */
  readonly names: readonly string[];
}

/** What was done. */
export interface TortureReport {
  readonly faults: number;
  readonly kinds: number;
  readonly answered: number;
  readonly unknown: number;
}

function specsOf(withGo: boolean, store: StoreName): NodeSpec[] {
  const config = FREQUENT_SNAPSHOTS;
  const args = ['--faulty-disk', '--store', store];
  const ours = VOTERS.map((id): NodeSpec => ({ id, kind: 'ts', config, args }));
  if (withGo) ours[4] = { id: 'n5', kind: 'go', config };
  return [...ours, { id: 'spare', kind: 'ts', config, args, isSpare: true }];
}

/** One fault after the other, and a check after each. */
async function play(context: FaultContext, options: TortureOptions): Promise<TortureReport> {
  const { minutes, rounds, seed, names } = options;
  const { cluster, clients, random: order } = context;
  const kinds = new Set<string>();
  let count = 0;
  // Every fault once in an order of the seed's, before any of them comes again.
  let waiting: string[] = [];
  const endMs = performance.now() + minutes * MINUTE_MS;
  while (count < rounds && performance.now() < endMs) {
    if (waiting.length === 0) waiting = [...names];
    const [name = ''] = waiting.splice(randomInteger(order, 0, waiting.length - 1), 1);
    console.log(`${new Date().toISOString().slice(11, 19)} ${name}`);
    kinds.add(name);
    count += 1;
    await strike(name, { ...context, random: seededRandom(seed + count * 1000) });
    await clients.progress(20);
    await checkRules(cluster, clients);
  }
  return { faults: count, kinds: kinds.size, answered: clients.answered, unknown: clients.unknown };
}

/** Tortures five nodes, one of them Go where its peer is built. @throws as `underLoad` */
export function torture(options: TortureOptions): Promise<TortureReport> {
  const { seed, store } = options;
  const withGo = existsSync('dev/interop/go/bin/peer');
  const nodes = withGo ? 'one node of five Go' : 'no Go';
  console.log(`torture: seed ${seed}, ${store}, ${nodes}`);
  return underLoad({ specs: specsOf(withGo, store), seed }, (context) => play(context, options));
}
