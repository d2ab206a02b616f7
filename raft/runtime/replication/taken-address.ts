import { hasMethod } from '../../../internal/type-guards.ts';
import { type Configuration, serverOf } from '../../configuration.ts';
import { RaftState } from '../../state.ts';
import type { NodeContext } from '../shared/context.ts';

/**
 * Drops a follower's requests when the member whose address it has taken gets another one. A Go
 * leader keeps its pipeline for that member, and cannot tell who replies. Once it also lists this
 * server here, it would count this server twice, and commit without a majority.
 */
export class TakenAddress {
  readonly #context: NodeContext;
  #configuration: Configuration | null = null;

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /** Call this before the replies of any step that may have changed the configuration. */
  update(): void {
    const { self, role, configurations } = this.#context.node;
    const before = this.#configuration;
    if (configurations.latest === before) return;
    this.#configuration = configurations.latest;
    const owner = before?.servers.find(({ address }) => address === self.address);
    if (owner === undefined || owner.id === self.id || role !== RaftState.Follower) return;
    const { address } = serverOf(configurations.latest, owner.id) ?? owner;
    if (address === self.address) return;
    const { trans } = this.#context.dependencies;
    if (trans.dropIncoming) trans.dropIncoming();
    // A wrapper has only the public method, which still sends the pending replies.
    else if (hasMethod(trans, 'closeStreams')) trans.closeStreams();
  }
}
