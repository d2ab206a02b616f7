import { Fragment, type JSX, type TargetedEvent } from 'preact';
import type { Message, Picture } from '../world/picture.ts';
import { clock } from '../world/story.ts';
import type { Player } from './player.ts';

interface FieldsProps {
  readonly player: Player;
  readonly picture: Picture;
}

/** Turns Raft's own terms, the indexes and the fields on and off. */
export function RaftSwitch({ player }: { player: Player }): JSX.Element {
  const toggle = (): void => {
    player.showsRaft = !player.showsRaft;
  };
  return (
    <button
      type="button"
      role="switch"
      aria-checked={player.showsRaft}
      title="Raft’s own terms, indexes and the fields of messages (r)"
      onClick={toggle}
    >
      Raft’s terms
    </button>
  );
}

/** The state of each server and the fields of a message, by the names that Raft has for them. */
export function RaftFields({ player, picture }: FieldsProps): JSX.Element {
  const present = picture.servers.filter(({ life }) => life !== 'absent');
  return (
    <>
      <MessageFields player={player} picture={picture} />
      <table class="state">
        <caption class="hidden">The state of each server</caption>
        <thead>
          <tr>
            {['server', 'currentTerm', 'votedFor', 'commitIndex', 'lastIndex'].map((name) => (
              <th key={name} scope="col">
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {present.map(({ id, term, votedFor, commitIndex, entries, snapshotIndex }) => (
            <tr key={id}>
              <th scope="row">{id}</th>
              <td>{term}</td>
              <td>{votedFor ?? '–'}</td>
              <td>{commitIndex}</td>
              <td>{Math.max(entries.at(-1)?.index ?? 0, snapshotIndex)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

function nameOf({ from, to, rpc, kind }: Message): string {
  return `${from} → ${to}: ${rpc?.name ?? kind}`;
}

function MessageFields({ player, picture }: FieldsProps): JSX.Element {
  const { inspected } = player;
  // The chosen message stays in the list after it has arrived.
  const messages = [...new Set(picture.messages.concat(inspected ?? []))];
  const choose = ({ currentTarget }: TargetedEvent<HTMLSelectElement>): void => {
    const chosen = messages.find(({ number }) => String(number) === currentTarget.value);
    if (chosen !== undefined) player.inspect(chosen);
  };
  // Otherwise the list would change while somebody chooses from it.
  const pause = (): void => {
    player.isPlaying = false;
  };
  return (
    <>
      <select
        class="inspect"
        aria-label="Message whose fields are shown"
        value={inspected?.number ?? ''}
        onFocus={pause}
        onChange={choose}
      >
        {inspected === null && <option value="">Choose a message under way …</option>}
        {messages.map((message) => (
          <option key={message.number} value={message.number}>
            {nameOf(message)}
          </option>
        ))}
      </select>
      {inspected !== null && (
        <dl class="fields">
          {Object.entries({ ...inspected.rpc?.fields, 'sent at': clock(inspected.sentMs) }).map(
            ([name, value]) => (
              <Fragment key={name}>
                <dt>{name}</dt>
                <dd>{value}</dd>
              </Fragment>
            ),
          )}
        </dl>
      )}
    </>
  );
}
