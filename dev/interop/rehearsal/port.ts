/** A correct port of the Go service in dev/interop/go/leases. Tests override its methods. */
import { text } from 'node:stream/consumers';
import type { FSM, FSMSnapshot, Log } from 'quorate';
import { parseGoJSON, stringifyGoJSON } from '../../../examples/go-json/codec.ts';

export interface Lease {
  /** Base64, as in Go's JSON. */
  readonly Data: string;
  readonly ExpiresMs: bigint;
}

/** A command as JSON has it. `omitempty` leaves out zero values. */
export interface Command {
  readonly Op: string;
  readonly Key?: string;
  readonly TimeMs?: number;
  readonly Data?: string;
  readonly ExpiresMs?: number | bigint;
}

export interface Stored {
  readonly Leases: Record<string, Pick<Command, 'Data' | 'ExpiresMs'>>;
  readonly Ended: string[] | null;
  readonly SweptMs: number;
}

const hex = (value: string, encoding?: 'base64') => Buffer.from(value, encoding).toString('hex');

export class Port implements FSM {
  leases = new Map<string, Lease>();
  ended: string[] = [];
  sweptMs = 0;
  lastCommand = 0;

  /** The request handler. Returns `null` for an invalid request. */
  commandFor(body: string): string | null {
    try {
      const { Op, Key, Data = '', ExpiresMs = 0 }: Command = Object(parseGoJSON(body));
      return Key ? stringifyGoJSON({ Op, Key, Data, ExpiresMs }) : null;
    } catch {
      return null;
    }
  }

  timerCommand(): string {
    return stringifyGoJSON({ Op: 'sweep', TimeMs: Date.now() });
  }

  apply({ index, data }: Log): string {
    const result = this.run(Object(parseGoJSON(Buffer.from(data ?? []).toString())));
    this.lastCommand = index;
    return result;
  }

  run(command: Command): string {
    const { Op, Key = '', TimeMs = 0 } = command;
    if (Op === 'put') this.leases.set(Key, this.leaseOf(command));
    else if (Op === 'sweep') this.#sweep(TimeMs);
    else if (Op !== 'delete') return 'bad command';
    else if (this.leases.has(Key)) this.#end(Key);
    else return 'not found';
    return 'ok';
  }

  leaseOf({ Data = '', ExpiresMs = 0 }: Stored['Leases'][string]): Lease {
    return { Data, ExpiresMs: BigInt(ExpiresMs) };
  }

  dump(): string[] {
    return [
      `swept ${this.sweptMs}`,
      ...this.ended.map((key) => `ended ${hex(key)}`),
      ...this.#sorted().map(
        ([key, { Data, ExpiresMs }]) => `lease ${hex(key)} ${hex(Data, 'base64')} ${ExpiresMs}`,
      ),
    ];
  }

  snapshot(): FSMSnapshot {
    const bytes = Buffer.from(stringifyGoJSON(this.toStored()));
    return { persist: (sink) => sink.write(bytes).then(() => sink.close()), release() {} };
  }

  toStored(): object {
    return { Leases: new Map(this.#sorted()), Ended: this.ended, SweptMs: this.sweptMs };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    this.load(Object(parseGoJSON(await text(reader))));
  }

  load({ Leases, Ended, SweptMs }: Stored): void {
    this.leases = new Map(Object.entries(Leases).map(([key, one]) => [key, this.leaseOf(one)]));
    this.ended = Ended ?? [];
    this.sweptMs = SweptMs;
  }

  #sweep(timeMs: number): void {
    this.sweptMs = timeMs;
    for (const [key, { ExpiresMs }] of this.#sorted()) {
      if (ExpiresMs !== 0n && ExpiresMs <= timeMs) this.#end(key);
    }
  }

  #end(key: string): void {
    this.leases.delete(key);
    this.ended.push(key);
  }

  /** Sorts by UTF-8 bytes, as Go does. */
  #sorted(): [string, Lease][] {
    return [...this.leases].sort(([a], [b]) => Buffer.from(a).compare(Buffer.from(b)));
  }
}
