import type { JSX } from 'preact';
import type { Entry, Name, Server } from '../world/frame.ts';
import { LOG_TYPES } from '../world/message.ts';
import { colorOf } from './terms.ts';

interface LogsProps {
  readonly servers: readonly Server[];
  /** Number of entries per row. */
  readonly columns: number;
  /** Whether to show each entry's index and term. */
  readonly showsDetails: boolean;
  readonly onSelect: (id: Name) => void;
}

const SYMBOLS = { letter: '', noop: '⚑', configuration: '±' } as const;

function describe({ index, term, kind }: Entry, isCommitted: boolean): string {
  const state = isCommitted ? 'committed' : 'not committed';
  return `Index ${index}, term ${term}: ${LOG_TYPES[kind]}, ${state}`;
}

/** Every server's log, aligned by index so that divergence is visible. */
export function Logs({ servers, columns, showsDetails, onSelect }: LogsProps): JSX.Element {
  const present = servers.filter(({ status }) => status !== 'absent');
  const ends = present.map(({ entries, snapshotIndex }) => entries.at(-1)?.index ?? snapshotIndex);
  const last = Math.max(columns, ...ends);
  const [reference] = [...present].sort((a, b) => b.commitIndex - a.commitIndex);
  const indexes = Array.from({ length: columns }, (_, at) => last - columns + 1 + at);
  return (
    <table class="logs">
      <caption class="hidden">The log of each server, oldest entry first</caption>
      {showsDetails && (
        <thead>
          <tr>
            <td class="corner">index</td>
            {indexes.map((index) => (
              <th key={index} scope="col">
                {index}
              </th>
            ))}
          </tr>
        </thead>
      )}
      <tbody>
        {present.map((server) => (
          <tr key={server.id} class={server.status}>
            <th scope="row">
              <button type="button" onClick={() => onSelect(server.id)}>
                {server.id}
              </button>
            </th>
            {indexes.map((index) => (
              <Cell
                key={index}
                server={server}
                index={index}
                reference={reference}
                showsDetails={showsDetails}
              />
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function entryAt({ entries }: Server, index: number): Entry | undefined {
  return entries[index - (entries[0]?.index ?? 0)];
}

interface CellProps {
  readonly server: Server;
  readonly index: number;
  /** The server with the highest commit index. */
  readonly reference: Server | undefined;
  readonly showsDetails: boolean;
}

function Cell({ server, index, reference = server, showsDetails }: CellProps): JSX.Element {
  const entry = entryAt(server, index);
  if (entry === undefined) {
    const isCompacted = index <= server.snapshotIndex;
    return <td class={isCompacted ? 'saved' : ''} title={isCompacted ? 'Compacted' : undefined} />;
  }
  const chosen = entryAt(reference, index);
  const isCommitted =
    chosen === undefined
      ? index <= Math.max(server.commitIndex, server.snapshotIndex)
      : chosen.term === entry.term && index <= reference.commitIndex;
  return (
    <td>
      <span
        class={isCommitted ? 'entry committed' : 'entry'}
        style={colorOf(entry.term)}
        title={describe(entry, isCommitted)}
      >
        {entry.text === '' ? SYMBOLS[entry.kind] : entry.text}
        {showsDetails && <sub>{entry.term}</sub>}
      </span>
    </td>
  );
}
