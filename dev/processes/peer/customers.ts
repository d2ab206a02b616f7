/** The state of the snapshot and service benchmarks: a map of small objects, in two FSMs. */
import { json } from 'node:stream/consumers';
import type { FSM } from '../../../index.ts';
import { newCowMap } from '../../../snapshot/index.ts';
import { typedFSM } from '../../../typed.ts';

export type Entry = [key: string, customer: object];

export function customerEntry(id: number): Entry {
  const name = `customer ${id}`;
  const email = `c${id}@example.org`;
  return [`key${id}`, { id, name, email, balance: id * 1.5, tags: ['a', 'b'], active: true }];
}

/** A naive FSM using `Map` and `JSON.stringify`. Runs inline or in the snapshot worker. */
export default function newJSONCustomers(): FSM {
  const decoder = new TextDecoder();
  let customers = new Map<string, object>();
  return {
    apply({ data }) {
      const entries: Entry[] = JSON.parse(decoder.decode(data ?? undefined));
      for (const [key, customer] of entries) customers.set(key, customer);
    },
    snapshot() {
      const bytes = Buffer.from(JSON.stringify([...customers]));
      return {
        async persist(sink) {
          await sink.write(bytes);
          await sink.close();
        },
        release() {},
      };
    },
    async restore(reader) {
      customers = new Map(Object(await json(reader)));
    },
  };
}

export function newTypedCustomers(records = 0) {
  let customers = newCowMap<string, object>();
  for (let id = 0; id < records; id += 1) customers.set(...customerEntry(id));
  return typedFSM({
    immutableItems: true,
    apply(entries: Entry[]) {
      for (const [key, customer] of entries) customers.set(key, customer);
    },
    snapshot: () => customers.snapshot(),
    async restore(entries: AsyncIterable<Entry>) {
      customers = newCowMap();
      for await (const [key, customer] of entries) customers.set(key, customer);
    },
  });
}
