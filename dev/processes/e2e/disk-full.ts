import { waitFor } from '../cluster/wait.ts';
import { limitFiles } from '../torture/disk-faults.ts';
import { restart } from '../torture/setup.ts';
import { underLoad } from '../torture/under-load.ts';
import { check, numbersOf, runCheck } from './run-check.ts';

const VALUE_BYTES = 4000;

await runCheck('full disk', async () => {
  const { writes } = numbersOf({ writes: 10_000 });
  const specs = [{ id: 'n1', kind: 'ts' }] as const;
  const clients = await underLoad({ specs, seed: 1 }, async (setup) => {
    const peer = setup.cluster.peer('n1');
    await limitFiles(setup, 'n1');
    const cmd = { op: 'set', key: 'large', value: '.'.repeat(VALUE_BYTES) };
    const write = () =>
      peer.ask('apply', { cmd }).then(
        () => true,
        () => false,
      );
    let left = writes;
    while (left > 0 && (await write())) left -= 1;
    check(left > 0, `expected a full disk after at most ${writes} writes of ${VALUE_BYTES} B`);
    const reason = await waitFor('"no space left" in the log', async () =>
      peer.log.split('\n').find((line) => line.includes('no space left')),
    );
    console.log(`full after ${writes - left} large writes: ${reason}`);
    await restart(setup, 'n1');
    return setup.clients;
  });
  return `${clients.writes} acknowledged writes, all there after the restart`;
});
