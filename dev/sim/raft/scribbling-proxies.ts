import type { Random } from '../../../internal/random.ts';
import { isPromiseLike } from '../../../internal/type-guards.ts';
import { capabilitiesOf } from '../../../raft/fsm-capabilities.ts';
import { type FSM, isBatchingFSM } from '../../../raft/ports/fsm.ts';
import type { Log } from '../../../raft/ports/log.ts';
import type { NodeDependencies } from '../../../raft/runtime/shared/node-dependencies.ts';
import type { SimNode } from '../../../testing/sim/world/sim-node.ts';
import type { World } from '../../../testing/sim/world/world.ts';

/** The share of processes whose FSM is wrapped in an unconstrained run. */
export const PROXY_SHARE = 0.2;
const SCRIBBLE_BYTE = 0x3f;

/** Overwrites `logs` once `result` has settled. Returns it as it is, so as not to affect timing. */
function scribbleAfter(result: unknown, logs: readonly Log[]): unknown {
  const scribble = (): void => {
    for (const { data, extensions } of logs) {
      data?.fill(SCRIBBLE_BYTE);
      extensions?.fill(SCRIBBLE_BYTE);
    }
  };
  if (isPromiseLike(result)) result.then(scribble, scribble);
  else scribble();
  return result;
}

function newScribblingProxy(fsm: FSM): FSM {
  return new Proxy(fsm, {
    get(_, name) {
      if (name === 'apply') return (log: Log) => scribbleAfter(fsm.apply(log), [log]);
      if (name === 'applyBatch' && isBatchingFSM(fsm)) {
        return (logs: readonly Log[]) => scribbleAfter(fsm.applyBatch(logs), logs);
      }
      const value: unknown = Reflect.get(fsm, name);
      return typeof value === 'function' ? value.bind(fsm) : value;
    },
  });
}

/**
 * Wraps the FSM of some processes in a proxy that overwrites entries after use, as `FSM.apply`
 * permits. If the node did not pass a copy, this corrupts its log.
 */
export class ScribblingProxies {
  readonly #share: number;
  readonly #random: Random;

  /** @param share from 0 to 1 */
  constructor(world: World, share: number) {
    this.#share = share;
    this.#random = world.randomFor('scribbling proxies');
  }

  /** Returns the dependencies that the process of `node` starts with. */
  prepare(node: SimNode, dependencies: NodeDependencies): NodeDependencies {
    const { fsm } = dependencies;
    const canWrap = !node.fsm?.isDurable && capabilitiesOf(fsm).builder === null;
    if (!canWrap || this.#random.next() >= this.#share) return dependencies;
    node.world.write?.(node.id, 'wraps its FSM in a scribbling proxy');
    return { ...dependencies, fsm: newScribblingProxy(fsm) };
  }
}
