import type { JSX } from 'preact';
import type { Action } from '../world/action.ts';
import { linkOf, type Name, type Picture, type Server } from '../world/picture.ts';
import type { Player } from './player.ts';

interface ActionsProps {
  readonly player: Player;
  readonly picture: Picture;
  readonly selected: Name | null;
}

interface Choice {
  readonly label: string;
  readonly action: Action;
  readonly title?: string;
}

/** What can be done to one server. */
function choicesFor({ id: server, life }: Server, isCut: boolean): readonly Choice[] {
  if (life === 'stopped') {
    return [
      { label: 'Start', action: { do: 'start', server } },
      { label: 'Start with an empty disk', action: { do: 'wipe', server } },
    ];
  }
  return [
    isCut
      ? { label: 'Reconnect', action: { do: 'reconnect', server } }
      : { label: 'Cut off', action: { do: 'part', servers: [server] } },
    { label: 'Stop', action: { do: 'stop', server }, title: 'Kill its process' },
    life === 'paused'
      ? { label: 'Go on', action: { do: 'resume', server } }
      : { label: 'Pause', action: { do: 'pause', server }, title: 'Its process stands still' },
    { label: 'Write', action: { do: 'write', server } },
    { label: 'Read', action: { do: 'read', server }, title: 'Ask it for the newest letter' },
    { label: 'Wipe disk', action: { do: 'wipe', server }, title: 'It forgets everything' },
    { label: 'Remove', action: { do: 'remove', server }, title: 'Take it out of the cluster' },
  ];
}

/** Buttons for what one can do now: to the cluster, or to the server that is chosen. */
export function Actions({ player, picture, selected }: ActionsProps): JSX.Element {
  const act = (action: Action) => () => void player.act(action);
  const server = picture.servers.find(({ id, life }) => id === selected && life !== 'absent');
  if (server === undefined) return <General {...{ player, picture, act }} />;
  const others = picture.servers.filter(({ id, life }) => life !== 'absent' && id !== server.id);
  const isCut = others.every(({ id }) => picture.cuts.has(linkOf(id, server.id)));
  return (
    <fieldset class="actions">
      <legend>{server.id}</legend>
      {choicesFor(server, isCut).map(({ label, action, title }) => (
        <button type="button" key={label} title={title} onClick={act(action)}>
          {label}
        </button>
      ))}
      <span class="links">
        Links
        {others.map(({ id }) => {
          const isGone = picture.cuts.has(linkOf(id, server.id));
          const toggle = act({ do: isGone ? 'join' : 'cut', servers: [server.id, id] });
          return (
            <button type="button" key={id} aria-pressed={!isGone} onClick={toggle}>
              {id}
            </button>
          );
        })}
      </span>
    </fieldset>
  );
}

interface GeneralProps {
  readonly player: Player;
  readonly picture: Picture;
  readonly act: (action: Action) => () => void;
}

function General({ player, picture, act }: GeneralProps): JSX.Element {
  const spare = picture.servers.find(({ life }) => life === 'absent');
  const isWriting = player.session.plan.steps.findLast(
    ({ atMs, action }) => action.do.startsWith('clients') && atMs <= picture.atMs,
  );
  const isOn = isWriting?.action.do === 'clients-on';
  return (
    <fieldset class="actions">
      <legend class="hidden">The cluster</legend>
      <button type="button" onClick={act({ do: 'write', server: null })}>
        Write a letter
      </button>
      <button
        type="button"
        aria-pressed={isOn}
        onClick={act({ do: isOn ? 'clients-off' : 'clients-on' })}
      >
        Clients write: {isOn ? 'on' : 'off'}
      </button>
      {spare !== undefined && (
        <button type="button" onClick={act({ do: 'add', server: spare.id })}>
          Add a server
        </button>
      )}
      <span class="hint">Choose a server to stop, pause or wipe it. Click a line to cut it.</span>
    </fieldset>
  );
}
