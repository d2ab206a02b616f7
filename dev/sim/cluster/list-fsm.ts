import { concatBytes, utf8, utf8ToString } from '../../../internal/bytes.ts';
import type { CheckingFSM, FSMSnapshot } from '../../../raft/ports/fsm.ts';
import type { Log } from '../../../raft/ports/log.ts';

/** The only command that the FSM rejects. */
export const INVALID_COMMAND = 'invalid';

/** Returns the response to a command, given its position in the list, counted from 1. */
export type Respond = (command: string, position: number) => unknown;

/** Returns a snapshot of an empty list, whose first command will follow `position`. */
export function backupAt(position: number): Uint8Array {
  return utf8(JSON.stringify([position, []]));
}

/** A list of every applied command, without the spaces that pad it to a size. */
export class ListFSM implements CheckingFSM {
  applied: string[] = [];
  /** The position before the first command; 0 unless a backup was restored. */
  #start = 0;
  readonly #respond: Respond;

  constructor(respond: Respond = (_, position) => position) {
    this.#respond = respond;
  }

  /** The position of the last command. */
  get position(): number {
    return this.#start + this.applied.length;
  }

  checkCommand(data: Uint8Array | null): void {
    if (utf8ToString(data) === INVALID_COMMAND) throw new Error('no such command');
  }

  apply({ data }: Log): unknown {
    const command = utf8ToString(data).trimEnd();
    return this.#respond(command, this.#start + this.applied.push(command));
  }

  snapshot(): FSMSnapshot {
    const state = utf8(JSON.stringify([this.#start, this.applied]));
    return {
      async persist(sink) {
        await sink.write(state);
        await sink.close();
      },
      release() {},
    };
  }

  async restore(reader: AsyncIterable<Uint8Array>): Promise<void> {
    const chunks = await Array.fromAsync(reader, (chunk) => Uint8Array.from(chunk));
    [this.#start, this.applied] = JSON.parse(utf8ToString(concatBytes(chunks)));
  }
}
