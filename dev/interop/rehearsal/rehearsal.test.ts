import { inspect } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../fixtures/real-world.ts';
import { asDurable } from '../../processes/peer/state.ts';
import { type Command, Port, type Stored } from './port.ts';
import { Rehearsal } from './rehearsal.ts';

async function rehearse(port: typeof Port, wrap?: typeof asDurable): Promise<void> {
  await new Rehearsal(await temporaryDirectory(onTestFinished), port, wrap).run();
}

class RequiresOmittedField extends Port {
  override run(command: Command): string {
    if (command.Op === 'put' && command.Data === undefined) throw new TypeError('no Data');
    return super.run(command);
  }
}

class RejectsNullList extends Port {
  override load(stored: Stored): void {
    if (stored.Ended === null) throw new TypeError('Ended is not iterable');
    super.load(stored);
  }
}

class WritesEmptyMapAsList extends Port {
  override toStored(): object {
    return { ...super.toStored(), ...(this.leases.size === 0 && { Leases: [] }) };
  }
}

class WritesBigintsAsStrings extends Port {
  override commandFor(body: string): string | null {
    return super.commandFor(body)?.replace(/\d{16}/, '"$&"') ?? null;
  }
}

class OmitsSnapshotField extends Port {
  override toStored(): object {
    return { ...super.toStored(), SweptMs: 0 };
  }
}

class StoresBigintsAsStrings extends Port {
  override toStored(): object {
    const Leases = [...this.leases]
      .sort()
      .map(([key, { Data, ExpiresMs }]) => [
        key,
        { Data, ExpiresMs: ExpiresMs > 2 ** 53 ? `${ExpiresMs}` : ExpiresMs },
      ]);
    return { ...super.toStored(), Leases: Object.fromEntries(Leases) };
  }
}

class ForgetsDeletedKeys extends Port {
  override run(command: Command): string {
    const result = super.run(command);
    if (command.Op === 'delete' && result === 'ok') this.ended.pop();
    return result;
  }
}

/** The timer would hide this fault, if it ran before the comparison. */
class DropsDataOfExpiredLeases extends Port {
  override run(command: Command): string {
    return super.run(command.Key === 'expired' ? { ...command, Data: '' } : command);
  }
}

class SweepsInSeconds extends Port {
  override timerCommand(): string {
    return JSON.stringify({ Op: 'sweep', TimeMs: Math.floor(Date.now() / 1000) });
  }
}

class SweepsByItsOwnClock extends Port {
  override run(command: Command): string {
    return super.run({ ...command, TimeMs: Date.now() });
  }
}

it('passes a correct port', () => rehearse(Port));

it('passes a correct DurableFSM', () => rehearse(Port, asDurable));

const DIFFERENT = 'Expected values to be strictly deep-equal';

it.each([
  [SweepsByItsOwnClock, '1', 'different states'],
  [OmitsSnapshotField, '7', 'swept 0'],
  [RequiresOmittedField, '9', 'no Data'],
  [WritesBigintsAsStrings, '9', DIFFERENT],
  [DropsDataOfExpiredLeases, '9', DIFFERENT],
  [ForgetsDeletedKeys, '11/9', DIFFERENT],
  [SweepsInSeconds, '11/10', '10 digits'],
  [StoresBigintsAsStrings, '12/6', 'failed to restore snapshot'],
  [RejectsNullList, '13/4', 'Ended is not iterable'],
  [WritesEmptyMapAsList, '13/6', 'failed to restore snapshot'],
])('stops the port %o at step %s', async (port, step, cause) => {
  const error = await rehearse(port).catch((thrown: unknown) => thrown);
  expect(error).toHaveProperty('message', step);
  expect(inspect(error, { depth: 5 })).toContain(cause);
});
