import { utf8ToString } from '../../internal/bytes.ts';
import { Channel } from '../../internal/channel.ts';
import { HeldReader } from '../../internal/held-reader.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { encodeConfiguration } from '../../raft/configuration-codec.ts';
import { asError } from '../../raft/errors.ts';
import { InstallSnapshotRequest } from '../../raft/ports/messages.ts';
import type { OpenSnapshot } from '../../raft/ports/snapshot.ts';
import { RPC } from '../../raft/ports/transport.ts';

/** What {@link SnapshotRequests} need. */
export interface SnapshotRequestsOptions {
  /** Everything that arrives for this node. */
  readonly requests: Channel<RPC>;
  readonly logger: Logger;
  /** True if somebody may have a snapshot. */
  readonly canLoad: () => boolean;
  /** Gets a snapshot from elsewhere that reaches up to `index`, or `null`. */
  readonly load: (index: number) => Promise<OpenSnapshot | null>;
}

/**
 * Passes requests from the transport to the node, but holds back an InstallSnapshot request while
 * the listeners of "refresh" look for a snapshot. If they find one, the node gets that in place of
 * the leader's. Other requests pass meanwhile.
 */
export class SnapshotRequests extends Channel<RPC> {
  readonly #options: SnapshotRequestsOptions;
  /** The newest request of a leader that waits; `null` while nothing is loaded. */
  #held: RPC | null = null;
  /** These go to the node as they are. */
  readonly #passed = new WeakSet<RPC>();
  /** The last snapshot from elsewhere could not be used: take the next one of the leader. */
  #hasFailed = false;

  constructor(options: SnapshotRequestsOptions) {
    super();
    this.#options = options;
  }

  override async receive(): Promise<IteratorResult<RPC, undefined>> {
    for (;;) {
      const next = await this.#options.requests.receive();
      if (next.done === true || !this.#holds(next.value)) return next;
    }
  }

  override tryReceive(): IteratorYieldResult<RPC> | undefined {
    for (;;) {
      const next = this.#options.requests.tryReceive();
      if (next === undefined || !this.#holds(next.value)) return next;
    }
  }

  /** True for a request that the node gets later, in this form or in another one. */
  #holds(rpc: RPC): boolean {
    const { command } = rpc;
    if (!(command instanceof InstallSnapshotRequest) || this.#passed.has(rpc)) return false;
    if (this.#held !== null) {
      // The leader's first request timed out while the listeners were loading, and it has sent
      // another. The first one is answered, as its connection would stay open otherwise.
      this.#held.respond(null, new RaftError('ERR_ABORTED', 'a newer request has arrived'));
      this.#held = rpc;
      return true;
    }
    if (this.#hasFailed || !this.#options.canLoad()) {
      this.#hasFailed = false;
      return false;
    }
    this.#held = rpc;
    void this.#load(command.lastLogIndex);
    return true;
  }

  async #load(index: number): Promise<void> {
    const found = await this.#options.load(index).catch(asError);
    const rpc = this.#held;
    this.#held = null;
    if (rpc === null) return;
    const next = found === null ? rpc : this.#replaced(rpc, found);
    this.#passed.add(next);
    this.#options.requests.send(next).catch(() => {}); // the node has stopped
  }

  /** The same request with another snapshot, or as it is if that one cannot be used. */
  #replaced(rpc: RPC, found: OpenSnapshot | Error): RPC {
    const { command } = rpc;
    if (!(command instanceof InstallSnapshotRequest)) return rpc;
    // While the listeners were loading, the leader may have offered a newer snapshot. So the one
    // that they found is checked against the newest request.
    const error = found instanceof Error ? found : validateSnapshot(found, command);
    if (error !== null || found instanceof Error) {
      this.#options.logger.error(
        { error },
        'no snapshot from elsewhere, taking that of the leader',
      );
      if (!(found instanceof Error)) void new HeldReader(found.reader).release();
      return rpc;
    }
    const { meta, reader } = found;
    const { index, term, configurationIndex, size } = meta;
    const request = new InstallSnapshotRequest({
      ...command,
      ...{ lastLogIndex: index, lastLogTerm: term, configurationIndex, size },
      configuration: encodeConfiguration(meta.configuration),
    });
    return new RPC(request, reader, ({ response, error }) => {
      this.#hasFailed = error !== null;
      rpc.respond(response, error);
    });
  }
}

/** An error for a snapshot that cannot take the place of the one that the leader offers. */
function validateSnapshot(
  { meta }: OpenSnapshot,
  { lastLogIndex, rpcHeader }: InstallSnapshotRequest,
): RaftError | null {
  const clusterID = utf8ToString(rpcHeader.clusterID ?? null);
  if (meta.clusterID === clusterID && meta.index >= lastLogIndex) return null;
  const text = `expected a snapshot of cluster ${clusterID} up to ${lastLogIndex} at least`;
  const got = `got one of cluster ${meta.clusterID} up to ${meta.index}`;
  return new RaftError('ERR_MALFORMED_SNAPSHOT', `${text}, ${got}`);
}
