import { replicatedMap } from '../../../replica/map/replicated-map.ts';
import { haveValuesEnded, MAP, MapClients } from './map-clients.ts';
import { Register } from './register.ts';
import { RunningReplica } from './running-replica.ts';
import type { ReplicaWorkload, ReplicaWorld } from './workload.ts';
import { Writers } from './writers.ts';

/** How often a client of each process does something, in milliseconds. */
const ACT_EVERY_MS = 80;

/** Clients of a register and of a map in every process. */
export function newWorkload({ random }: ReplicaWorld): ReplicaWorkload {
  const [writers, map] = [new Writers(random), new MapClients(random)];
  const all: RunningReplica[] = [];
  const running = (): RunningReplica[] => all.filter(({ process }) => process.isAlive);
  let isOver = false;
  return {
    optionsFor: () => ({ machine: new Register(), machines: { [MAP]: replicatedMap() } }),
    started(replica) {
      if (!(replica instanceof RunningReplica)) throw new Error('expected a simulated replica');
      all.push(replica);
      map.opened(replica);
      const act = (): void => {
        if (isOver) return;
        (random.next() < 0.5 ? writers : map).act(replica);
        replica.process.setTimer(2 * ACT_EVERY_MS * random.next(), act);
      };
      act();
    },
    happened() {},
    windDown() {
      isOver = true;
    },
    waitsFor() {
      return running().every(haveValuesEnded) ? null : 'no value that outlives its time';
    },
    judge: () => [writers, map].flatMap((clients) => clients.judge(running())),
    counts: () => ({ applied: writers.applied, changes: map.changes }),
  };
}
