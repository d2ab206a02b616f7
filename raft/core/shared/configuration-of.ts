import type { Configuration } from '../../configuration.ts';
import { decodeConfiguration, decodePeers } from '../../configuration-codec.ts';
import { type Log, LogType } from '../../ports/log.ts';
import type { NodeState } from './node-state.ts';

/** Decodes the configuration in an entry, or returns null for other entry types. */
export function configurationOf(
  { self }: Pick<NodeState, 'self'>,
  entry: Log,
): Configuration | null {
  // Reading the data of a pooled command would copy it.
  if (entry.type === LogType.LogCommand) return null;
  const bytes = entry.data ?? new Uint8Array();
  if (entry.type === LogType.LogConfiguration) return decodeConfiguration(bytes);
  if (
    entry.type === LogType.LogAddPeerDeprecated ||
    entry.type === LogType.LogRemovePeerDeprecated
  ) {
    return decodePeers(bytes, self);
  }
  return null;
}
