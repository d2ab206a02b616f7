import type { DurableMachine } from '../../../../raft/typed/durable-machine.ts';
import type { SimulatedDatabase } from '../../durable/simulated-database.ts';
import { itemsOf, type Journal, type JournalCommand } from './journal.ts';

/**
 * A journal as a durable state machine, with the same commands and snapshots.
 *
 * @param journal mirrors the database's state, for clients to read
 */
export function durableJournal(
  journal: Journal,
  database: SimulatedDatabase,
): DurableMachine<JournalCommand> {
  const { append, snapshot, stage, swap, ...connection } = database.connect();
  journal.state = { lines: [...database.items] };
  return {
    ...connection,
    version: journal.version,
    parseCommand: (value, version) => journal.parseCommand(value, version),
    parseItem: (item, version) => journal.parseItem(item, version),
    async applyBatch(commands, position, version) {
      const before = journal.state.lines.length;
      const responses: unknown[] = [];
      for (const { command, log } of commands) {
        const response = await journal.apply(command, log, version);
        responses.push(response instanceof Error ? response : structuredClone(response));
      }
      await append(journal.state.lines.slice(before), position);
      return responses;
    },
    async snapshot(version) {
      const rows = await snapshot();
      return {
        async *[Symbol.asyncIterator]() {
          const lines = await Array.fromAsync(rows);
          yield* itemsOf(lines, version);
        },
        release: rows.release,
      };
    },
    async stage(items, version) {
      await stage(await journal.read(items, version));
    },
    async swap(position) {
      await swap(position);
      journal.restores += 1;
      journal.replaceBy([...database.items]);
    },
  };
}
