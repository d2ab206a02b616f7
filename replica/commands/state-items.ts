import { FrameReader } from '../../raft/typed/item-frames.ts';
import { type StateItem, stateItemOf } from '../../raft/typed/state-item.ts';
import { msgpackCodec } from '../../snapshot/msgpack-codec.ts';
import { MapMachine } from '../map/map-machine.ts';
import { stateItemsOfMap } from '../map/map-snapshot.ts';
import { readHeader } from './snapshot-format.ts';
import type { AnyMachine } from './state-machine.ts';

/** In a comparison, the name of the state that belongs to no state machine. */
const SESSIONS = 'quorate/sessions';

/** The items of the snapshot of a replica, for a comparison. A map gives one for each key. */
export async function* stateItemsOfReplica(
  reader: AsyncIterable<Uint8Array>,
  machineOf: (name: string) => AnyMachine,
): AsyncGenerator<StateItem, void> {
  const frames = new FrameReader(reader, msgpackCodec);
  const { sessions, ...rest } = await readHeader(frames.list(), (item) => item);
  for (const item of [...sessions, ...Object.entries(rest)]) yield stateItemOf(SESSIONS, item);
  for (const [name] of rest.machines) {
    const isMap = machineOf(name) instanceof MapMachine;
    for await (const item of frames.list()) {
      if (isMap) yield* stateItemsOfMap(name, item);
      else yield stateItemOf(name, item);
    }
  }
  await frames.expectEnd();
}
