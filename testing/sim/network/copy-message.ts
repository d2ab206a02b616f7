import { copyBytes, utf8 } from '../../../internal/bytes.ts';
import { isBytes } from '../../../internal/shapes.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import type { RPCHeader, RPCReply, RPCRequest } from '../../../raft/ports/messages.ts';
import { freezeLog } from '../disk/disk-log-store.ts';

/** Replaces fields that could be changed by copies: bytes and entries. All else is a value. */
function unshare<T extends object>(copy: T): T {
  for (const field in copy) {
    const value: unknown = copy[field];
    if (typeof value !== 'object') continue;
    if (isBytes(value)) Reflect.set(copy, field, copyBytes(value));
    else if (Array.isArray(value)) Reflect.set(copy, field, Object.freeze(value.map(freezeLog)));
  }
  return copy;
}

/** The copy of each header: a node sends the same one again and again. */
const headers = new WeakMap<RPCHeader, RPCHeader>();
/** The same for receivers and senders that know nothing of cluster IDs. */
const oldHeaders = new WeakMap<RPCHeader, RPCHeader>();

/** Go writes no cluster ID, and skips the one that it is sent. */
function copyHeader(header: RPCHeader, isOld: boolean): RPCHeader {
  const copies = isOld ? oldHeaders : headers;
  const known = copies.get(header);
  if (known !== undefined) return known;
  const { clusterID: _, ...old } = header;
  const copy = Object.freeze(unshare(isOld ? old : { ...header }));
  copies.set(header, copy);
  return copy;
}

/**
 * A message that shares no memory with its source, as if it had been on a wire. `isOld` when one of
 * its ends knows nothing of cluster IDs. Its sender may name itself by another address, `name`.
 */
export function copyMessage<M extends RPCRequest | RPCReply>(
  message: M,
  isOld: boolean,
  name: ServerAddress | null = null,
): M {
  const own = message.rpcHeader;
  const rpcHeader = copyHeader(name === null ? own : { ...own, addr: utf8(name) }, isOld);
  const copy: M = Reflect.construct(message.constructor, [message]);
  Object.assign(copy, { rpcHeader });
  return Object.freeze(unshare(copy));
}

function text(bytes: Uint8Array | null): string {
  return bytes === null ? '-' : String.fromCharCode(...bytes);
}

/** A message in one short line. */
export function describeMessage(message: RPCRequest | RPCReply): string {
  switch (message.kind) {
    case 'AppendEntriesRequest': {
      const { term, prevLogEntry, prevLogTerm, entries, leaderCommitIndex } = message;
      const [first] = entries ?? [];
      const last = entries?.at(-1);
      const from = first === undefined ? '' : `${first.index}:${first.term}`;
      const span = last === first ? from : `${from}..${last?.index}:${last?.term}`;
      return `append t${term} prev ${prevLogEntry}:${prevLogTerm} [${span}] c${leaderCommitIndex}`;
    }
    case 'AppendEntriesResponse':
      return `append-reply t${message.term} ${message.success ? 'ok' : 'no'} ${message.lastLog}`;
    case 'RequestVoteRequest': {
      const how = message.leadershipTransfer ? ' transfer' : '';
      return `vote t${message.term} last ${message.lastLogIndex}:${message.lastLogTerm}${how}`;
    }
    case 'RequestPreVoteRequest':
      return `pre-vote t${message.term} last ${message.lastLogIndex}:${message.lastLogTerm}`;
    case 'RequestVoteResponse':
    case 'RequestPreVoteResponse': {
      const what = message.kind === 'RequestVoteResponse' ? 'vote' : 'pre-vote';
      return `${what}-reply t${message.term} ${message.granted ? 'yes' : 'no'}`;
    }
    case 'InstallSnapshotRequest':
      return `snapshot t${message.term} last ${message.lastLogIndex}:${message.lastLogTerm}`;
    case 'InstallSnapshotResponse':
      return `snapshot-reply t${message.term} ${message.success ? 'ok' : 'no'}`;
    case 'TimeoutNowRequest':
      return `timeout-now from ${text(message.rpcHeader.id)}`;
    case 'TimeoutNowResponse':
      return 'timeout-now-reply';
  }
}
