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

it.each([
  [SweepsByItsOwnClock, '1'],
  [OmitsSnapshotField, '7'],
  [RequiresOmittedField, '9'],
  [WritesBigintsAsStrings, '9'],
  [SweepsInSeconds, '10'],
  [ForgetsDeletedKeys, '11/9'],
  [StoresBigintsAsStrings, '12/6'],
  [RejectsNullList, '13/4'],
  [WritesEmptyMapAsList, '13/6'],
])('stops the port %o at step %s', async (port, step) => {
  await expect(rehearse(port)).rejects.toHaveProperty('message', step);
});
