import type { JSX } from 'preact';
import { LOG_TYPES } from '../world/message.ts';
import type { Entry, Name, Server } from '../world/picture.ts';
import { colourOf } from './terms.ts';

interface LogsProps {
  readonly servers: readonly Server[];
  /** How many entries fit beside each other. */
  readonly columns: number;
  /** With the index above each column, and the term in each entry. */
  readonly showsRaft: boolean;
  readonly onSelect: (id: Name) => void;
}

const SIGNS = { letter: '', term: '⚑', members: '±' } as const;

function describe(entry: Entry, isDecided: boolean): string {
  const what = {
    letter: `the letter ${entry.text}`,
    term: `the beginning of term ${entry.term}`,
    members: 'a change of the members',
  }[entry.kind];
  const state = isDecided ? 'decided' : 'not decided yet';
  return `Entry ${entry.index}, term ${entry.term}: ${what}, ${state}`;
}

function describeForRaft({ index, term, kind }: Entry, isCommitted: boolean): string {
  const state = isCommitted ? 'committed' : 'not committed';
  return `Index ${index}, term ${term}: ${LOG_TYPES[kind]}, ${state}`;
}

/** The logs of all servers, one above the other, so that differences are seen. */
export function Logs({ servers, columns, showsRaft, onSelect }: LogsProps): JSX.Element {
  const present = servers.filter(({ life }) => life !== 'absent');
  const ends = present.map(({ entries, snapshotIndex }) => entries.at(-1)?.index ?? snapshotIndex);
  const last = Math.max(columns, ...ends);
  const [reference] = [...present].sort((a, b) => b.commitIndex - a.commitIndex);
  const indexes = Array.from({ length: columns }, (_, at) => last - columns + 1 + at);
  return (
    <table class="logs">
      <caption class="hidden">The log of each server, oldest entry first</caption>
      {showsRaft && (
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
          <tr key={server.id} class={server.life}>
            <th scope="row">
              <button type="button" onClick={() => onSelect(server.id)}>
                {server.id}
              </button>
            </th>
            {indexes.map((index) => (
              <Cell key={index} {...{ server, index, reference, showsRaft }} />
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
  /** The server that knows most of what is decided. */
  readonly reference: Server | undefined;
  readonly showsRaft: boolean;
}

function Cell({ server, index, reference = server, showsRaft }: CellProps): JSX.Element {
  const entry = entryAt(server, index);
  if (entry === undefined) {
    const isSaved = index <= server.snapshotIndex;
    return <td class={isSaved ? 'saved' : ''} title={isSaved ? 'In its saved state' : undefined} />;
  }
  const chosen = entryAt(reference, index);
  const isDecided =
    chosen === undefined
      ? index <= Math.max(server.commitIndex, server.snapshotIndex)
      : chosen.term === entry.term && index <= reference.commitIndex;
  return (
    <td>
      <span
        class={isDecided ? 'entry decided' : 'entry'}
        style={colourOf(entry.term)}
        title={(showsRaft ? describeForRaft : describe)(entry, isDecided)}
      >
        {entry.text === '' ? SIGNS[entry.kind] : entry.text}
        {showsRaft && <sub>{entry.term}</sub>}
      </span>
    </td>
  );
}
