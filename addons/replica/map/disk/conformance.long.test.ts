import { it } from 'vitest';
import { durableMachineConformance } from '../../../../testing/conformance/durable-machine.ts';
import { DurableMapMachine } from './durable-map-machine.ts';

/**
 * Returns a command in user-facing form, because the suite encodes it and the machine parses it.
 */
function command(n: number): unknown {
  if (n % 4 === 1) return { set: [`ends/${n}`, n], ttl: 1000 };
  if (n % 4 === 2) return { changes: [{ delete: n - 2 }, { set: ['last', n] }] };
  // Large enough to fill a whole snapshot item.
  return { set: [n, 'x'.repeat(70_000)] };
}

const cases = durableMachineConformance({
  async open(directory) {
    const machine = new DurableMapMachine(directory);
    await machine.open();
    return machine;
  },
  close: (machine) => machine.close(),
  command,
});

for (const { name, run } of cases) it(name, run);
