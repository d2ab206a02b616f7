import { decodeConfiguration, LogType, logTypeToString, ServerSuffrage } from '../../../index.ts';
import { msgpackCodec } from '../../../internal/codec/msgpack-codec.ts';
import { humanizeBytes, previewText, previewValue, quotedBytes } from '../../../internal/text.ts';
import type { EntryExcerpt } from '../../admin/requests/read-log.ts';
import { decodeEntry, isReplicaEntry } from '../../replica/commands/entry.ts';

/** A log entry's kind and human-readable content. */
export interface Description {
  readonly kind: string;
  readonly content: string;
}

function describeReplicaEntry(data: Uint8Array, maxLength: number): Description {
  const entry = decodeEntry(data);
  if (entry.kind === 'opened') return { kind: 'cluster', content: 'bootstrap complete' };
  if (entry.kind === 'tick') return { kind: 'tick', content: `${Math.round(entry.elapsedMs)} ms` };
  const from = `from ${entry.server}`;
  if (entry.kind === 'open') return { kind: 'session', content: `${from}: session opened` };
  if (entry.kind === 'nothing') return { kind: 'abandoned', content: `${from}: command abandoned` };
  const machine = entry.machine === '' ? '' : ` to ${entry.machine}`;
  const lock = entry.token === null ? '' : ` with fencing token ${entry.token}`;
  const command = previewValue(msgpackCodec.decode(entry.data), maxLength);
  return { kind: 'command', content: `${from}${machine}${lock}: ${command}` };
}

/** Throws if the data does not match the format implied by its type or first byte. */
function decode({ type, data }: EntryExcerpt, maxLength: number): Description {
  if (type === LogType.LogNoop) return { kind: 'noop', content: 'written by the leader itself' };
  if (type === LogType.LogBarrier) return { kind: 'barrier', content: '' };
  if (type === LogType.LogConfiguration) {
    const members = decodeConfiguration(data).servers.map(
      ({ id, address, suffrage }) =>
        `${id} at ${address}${suffrage === ServerSuffrage.Voter ? '' : ' (nonvoter)'}`,
    );
    return { kind: 'members', content: members.join(', ') };
  }
  if (isReplicaEntry(data)) return describeReplicaEntry(data, maxLength);
  return { kind: kindOf(type), content: previewValue(msgpackCodec.decode(data), maxLength) };
}

function kindOf(type: number): string {
  return type === LogType.LogCommand ? 'command' : logTypeToString(type);
}

/** Decodes an entry as far as possible. The content is printable and truncated to `maxLength`. */
export function describeEntry(entry: EntryExcerpt, maxLength: number): Description {
  try {
    const { kind, content } = decode(entry, maxLength);
    return { kind, content: previewText(content, maxLength) };
  } catch {
    const content = `${humanizeBytes(entry.sizeBytes)}: ${quotedBytes(entry.data, maxLength)}`;
    return { kind: kindOf(entry.type), content };
  }
}
