import { type Line, numberField } from '../../processes/cluster/peer-process.ts';
import { sampleLoad } from '../measure/load.ts';
import { median, ratioOfMedians } from '../statistics.ts';

/** The writes to measure: their size in bytes, the clients, and how many writes warm up V8. */
const LOADS: readonly Load[] = [
  { size: 100, concurrency: 32, warmUpWrites: 15_000 },
  { size: 100_000, concurrency: 32, warmUpWrites: 300 },
];

/** See {@link LOADS}. */
interface Load {
  readonly size: number;
  readonly concurrency: number;
  readonly warmUpWrites: number;
}

/** How long each way of writing is measured. */
export interface Plan {
  readonly rounds: number;
  readonly seconds: number;
}

/** One way to write. */
export interface Side {
  readonly name: string;
  /** The processes whose CPU time counts. */
  readonly pids: readonly number[];
  /** Runs the clients, and returns the fields of a `LoadResult`. */
  write(load: Load, seconds: number): Promise<Line>;
}

/** Counts writes instead of time, so that a busy machine does not measure the compiler. */
async function warmUp(side: Side, load: Load, { seconds }: Plan): Promise<void> {
  for (let writes = 0; writes < load.warmUpWrites;) {
    writes += numberField(await side.write(load, seconds), 'ops');
  }
}

/** Measures the sides in alternating rounds, and compares their CPU time with the first one's. */
export async function sideBySide(sides: readonly Side[], plan: Plan, loads = LOADS) {
  const rows = [];
  const length = { warmUpSeconds: 0, seconds: plan.seconds };
  for (const load of loads) {
    for (const side of sides) await warmUp(side, load, plan);
    const results = sides.map((side) => ({ side, costs: [] as number[], rates: [] as number[] }));
    for (let round = 0; round < plan.rounds; round += 1) {
      for (const { side, costs, rates } of round % 2 === 0 ? results : results.toReversed()) {
        const sample = await sampleLoad(side.pids, length, (seconds) => side.write(load, seconds));
        costs.push((sample.cpuMicroseconds ?? []).reduce((sum, cost) => sum + cost, 0));
        rates.push(sample.value);
      }
    }
    for (const { side, costs, rates } of results) {
      const { low, middle, high } = ratioOfMedians(costs, results[0]?.costs ?? []);
      rows.push({
        bytes: load.size,
        side: side.name,
        'ops/s': Math.round(median(rates)),
        'CPU µs/op': Number(median(costs).toFixed(1)),
        'CPU ratio': `${middle.toFixed(2)} (${low.toFixed(2)}–${high.toFixed(2)})`,
      });
    }
  }
  return rows;
}
