import { typedFSM } from '../../../typed.ts';

/** The same record as in `dev/interop/go/peer/operations.go`. */
export function newRecord(id: number) {
  const [Name, Email] = [`user number ${id}`, `u${id}@example.com`];
  return { ID: id, Name, Email, Score: id + 0.5, Tags: ['red', 'green'], At: 1_800_000_000 };
}

type Entry = [key: string, record: object];

/** A map of records, for the main thread or the snapshot worker. A command returns its size. */
export default function newRecordFSM() {
  const records = new Map<string, object>();
  return typedFSM({
    immutableItems: true,
    apply: ([key, record]: Entry) => records.set(key, record).size,
    snapshot: () => [...records],
    async restore(entries: AsyncIterable<Entry>) {
      records.clear();
      for await (const [key, record] of entries) records.set(key, record);
    },
  });
}
