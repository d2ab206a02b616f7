import {
  encodeConfiguration,
  InstallSnapshotRequest,
  type OpenSnapshot,
  RPC,
} from '../../../index.ts';
import { utf8ToString } from '../../../internal/bytes.ts';
import type { Logger } from '../../../internal/log/logger.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { ReleasableReader } from '../../../internal/releasable-reader.ts';
import { isError } from '../../../internal/type-guards.ts';
import { asError } from '../../../raft/internal.ts';

/** Options for {@link SnapshotRequests}. */
export interface SnapshotRequestsOptions {
  /** Passes a request to the node. */
  readonly deliver: (rpc: RPC) => void;
  readonly logger: Logger;
  /** True if a listener might supply a snapshot. */
  readonly canLoad: () => boolean;
  /** Loads an external snapshot that covers `index`, or resolves to `null`. */
  readonly load: (index: number) => Promise<OpenSnapshot | null>;
}

/**
 * Holds an InstallSnapshot request while the "refresh" listeners look for a snapshot. If they find
 * one, the node receives it instead of the leader's and validates it as usual.
 */
export class SnapshotRequests {
  readonly #options: SnapshotRequestsOptions;
  /** The latest pending request from the leader; `null` when no load is in progress. */
  #held: RPC | null = null;
  /** True if the last external snapshot failed to install, so the leader's is used next. */
  #hasFailed = false;

  constructor(options: SnapshotRequestsOptions) {
    this.#options = options;
  }

  /** Returns the handler for the next InstallSnapshot request, or `null` to pass it through. */
  readonly handler = (): ((rpc: RPC) => void) | null => {
    if (this.#held !== null || (!this.#hasFailed && this.#options.canLoad())) {
      return (rpc) => this.#hold(rpc);
    }
    this.#hasFailed = false;
    return null;
  };

  #hold(rpc: RPC): void {
    const older = this.#held;
    this.#held = rpc;
    // The leader's first request timed out while the listeners were loading, and it has sent
    // another. Respond to the first, or its connection would stay open.
    if (older !== null)
      older.respond(null, new RaftError('ERR_ABORTED', 'a newer request has arrived'));
    else if (rpc.command instanceof InstallSnapshotRequest)
      void this.#load(rpc.command.lastLogIndex);
  }

  async #load(index: number): Promise<void> {
    const found = await this.#options.load(index).catch(asError);
    const rpc = this.#held;
    this.#held = null;
    if (rpc !== null)
      this.#options.deliver(found === null ? rpc : this.#substituteSnapshot(rpc, found));
  }

  /** Substitutes `found` into the request, or returns the original if `found` is unusable. */
  #substituteSnapshot(rpc: RPC, found: OpenSnapshot | Error): RPC {
    const { command } = rpc;
    if (!(command instanceof InstallSnapshotRequest)) return rpc;
    // The leader may have offered a newer snapshot while the listeners were loading, so validate
    // against the latest request.
    const error = isError(found) ? found : snapshotMismatchError(found, command);
    if (error !== null || isError(found)) {
      this.#options.logger.error(
        { error },
        "failed to load an external snapshot, using the leader's instead",
      );
      if (!isError(found)) void new ReleasableReader(found.reader).release();
      return rpc;
    }
    const { meta, reader } = found;
    const { index, term, configurationIndex, size } = meta;
    const request = new InstallSnapshotRequest({
      ...command,
      lastLogIndex: index,
      lastLogTerm: term,
      configurationIndex,
      size,
      configuration: encodeConfiguration(meta.configuration),
    });
    return new RPC(request, reader, ({ response, error }) => {
      this.#hasFailed = error !== null;
      rpc.respond(response, error);
    });
  }
}

/** Returns an error if the snapshot cannot replace the one that the leader offers. */
function snapshotMismatchError(
  { meta }: OpenSnapshot,
  { lastLogIndex, rpcHeader }: InstallSnapshotRequest,
): RaftError | null {
  const clusterID = utf8ToString(rpcHeader.clusterID ?? null);
  if (meta.clusterID === clusterID && meta.index >= lastLogIndex) return null;
  const text = `expected a snapshot of cluster ${clusterID} at index ${lastLogIndex} or later`;
  const got = `got cluster ${meta.clusterID} at index ${meta.index}`;
  return new RaftError('ERR_MALFORMED_SNAPSHOT', `${text}, ${got}`);
}
