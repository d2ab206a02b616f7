import { json } from 'node:stream/consumers';
import {
  type BatchingFSM,
  type Configuration,
  type ConfigurationStore,
  type FSM,
  type FSMSnapshot,
  type Log,
  LogType,
  logTypeToString,
} from '../../../index.ts';
import type { NodeRequest } from './driver.ts';
import type { Faults } from './faults.ts';
import { describeServers } from './library.ts';

const MAX_RECORDED_CALLS = 50;
/** A script cannot unblock its own thread, so the stall ends by itself, unlike in `journal.go`. */
const STALL_MS = 500;

function preview(bytes: Uint8Array | null): string {
  return new TextDecoder().decode(bytes?.subarray(0, 16));
}

/**
 * An FSM that counts commands and records the calls that it receives. It throws on the command
 * `throw`, returns an error for `reject`, and blocks for a while on `stall`. Mirrors `journal.go`.
 */
export class Journal implements FSM {
  commands = 0;
  readonly calls: string[] = [];
  readonly #faults: Faults;

  constructor(faults: Faults) {
    this.#faults = faults;
  }

  apply(log: Log): Promise<unknown> {
    return this.handle('apply', log);
  }

  snapshot(): FSMSnapshot {
    this.record('snapshot');
    const bytes = Buffer.from(String(this.commands));
    return {
      persist: async (sink) => {
        await this.#faults.pass('persist');
        await sink.write(bytes);
      },
      release: () => this.record('release'),
    };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    this.record('restore');
    await this.#faults.pass('restore');
    this.commands = Number(await json(reader));
  }

  protected record(call: string): void {
    if (this.calls.length < MAX_RECORDED_CALLS) this.calls.push(call);
  }

  protected async handle(method: string, log: Log): Promise<unknown> {
    if (log.type !== LogType.LogCommand) {
      this.record(`${method} ${log.index} ${logTypeToString(log.type)}`);
      return null;
    }
    await this.#faults.pass('apply');
    const [data, extensions] = [preview(log.data), preview(log.extensions)];
    this.record(`${method} ${log.index} term=${log.term} data=${data} extensions=${extensions}`);
    if (data === 'throw') throw new Error('the FSM failed');
    if (data === 'stall') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
    return data === 'reject' ? new Error('rejected') : ++this.commands;
  }
}

class ConfigurationJournal extends Journal implements ConfigurationStore {
  storeConfiguration(index: number, configuration: Configuration): void {
    this.record(`storeConfiguration ${index} ${describeServers(configuration)}`);
  }
}

class BatchingJournal extends ConfigurationJournal implements BatchingFSM {
  async applyBatch(logs: readonly Log[]): Promise<unknown[]> {
    const results = [];
    for (const log of logs) results.push(await this.handle('applyBatch', log));
    return results;
  }
}

export function newJournal(kind: NodeRequest['fsm'], faults: Faults): Journal {
  if (kind === 'batching') return new BatchingJournal(faults);
  return kind === 'configurationStore' ? new ConfigurationJournal(faults) : new Journal(faults);
}
