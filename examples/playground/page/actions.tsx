import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { Action } from '../world/action.ts';
import { type Frame, linkOf, type Name, type Server } from '../world/frame.ts';
import { focusSelectedServer } from './keys.ts';
import type { Player } from './player.ts';

interface ActionsProps {
  readonly player: Player;
  readonly frame: Frame;
  readonly selected: Name | null;
  readonly onDeselect: () => void;
}

interface Choice {
  readonly label: string;
  readonly action: Action;
  readonly title?: string;
}

/** Returns the actions available for a server. Start and Stop take each other's place. */
function choicesFor({ id: server, status }: Server, isCut: boolean): readonly Choice[] {
  const remove: Choice = {
    label: 'Remove',
    action: { do: 'remove', server },
    title: 'Remove it from the cluster',
  };
  if (status === 'stopped') {
    return [
      { label: 'Start', action: { do: 'start', server } },
      { label: 'Start with an empty disk', action: { do: 'wipe', server } },
      remove,
    ];
  }
  return [
    { label: 'Stop', action: { do: 'stop', server }, title: 'Kill its process' },
    isCut
      ? { label: 'Reconnect', action: { do: 'reconnect', server } }
      : { label: 'Isolate', action: { do: 'part', servers: [server] } },
    status === 'paused'
      ? { label: 'Resume', action: { do: 'resume', server } }
      : { label: 'Pause', action: { do: 'pause', server }, title: 'Suspend its process' },
    { label: 'Write', action: { do: 'write', server } },
    { label: 'Read', action: { do: 'read', server }, title: 'Send it a linearizable read' },
    { label: 'Wipe disk', action: { do: 'wipe', server }, title: 'Erase its log, term and vote' },
    remove,
  ];
}

/** Action buttons for the selected server, and for the cluster. */
export function Actions({ player, frame, selected, onDeselect }: ActionsProps): JSX.Element {
  const server = frame.servers.find(({ id, status }) => id === selected && status !== 'absent');
  return (
    <>
      {server === undefined ? (
        <p class="actions hint">
          Select a server to stop, pause or wipe it. Click a link to cut it.
        </p>
      ) : (
        <ServerActions player={player} server={server} frame={frame} onDeselect={onDeselect} />
      )}
      <ClusterActions player={player} frame={frame} />
    </>
  );
}

interface ServerActionsProps {
  readonly player: Player;
  readonly server: Server;
  readonly frame: Frame;
  readonly onDeselect: () => void;
}

function ServerActions({ player, server, frame, onDeselect }: ServerActionsProps): JSX.Element {
  const buttons = useRef<HTMLFieldSetElement>(null);
  useEffect(() => void buttons.current?.scrollIntoView({ block: 'nearest' }), [server.id]);
  const others = frame.servers.filter(({ id, status }) => status !== 'absent' && id !== server.id);
  const isCut =
    others.length > 0 && others.every(({ id }) => frame.cuts.has(linkOf(id, server.id)));
  const deselect = (): void => {
    focusSelectedServer();
    onDeselect();
  };
  return (
    <fieldset class="actions server" ref={buttons}>
      <legend>{server.id}</legend>
      {choicesFor(server, isCut).map(({ label, action, title }) => (
        <button type="button" key={label} title={title} onClick={() => void player.act(action)}>
          {label}
        </button>
      ))}
      <span class="links">
        Links
        {others.map(({ id }) => {
          const isGone = frame.cuts.has(linkOf(id, server.id));
          const toggle = (): void => void player.toggleLink(server.id, id);
          return (
            <button type="button" key={id} aria-pressed={!isGone} onClick={toggle}>
              {id}
            </button>
          );
        })}
      </span>
      <button type="button" class="quiet" aria-label={`Deselect ${server.id}`} onClick={deselect}>
        ×
      </button>
    </fieldset>
  );
}

function ClusterActions({ player, frame }: Pick<ActionsProps, 'player' | 'frame'>): JSX.Element {
  const hasSpare = frame.servers.some(({ status }) => status === 'absent');
  const isOn = player.session.isWriting;
  return (
    <fieldset class="actions cluster">
      <legend class="hidden">The cluster</legend>
      <button type="button" onClick={() => void player.act({ do: 'write', server: null })}>
        Write a value
      </button>
      <button type="button" aria-pressed={isOn} onClick={() => void player.toggleWrites()}>
        Client writes: {isOn ? 'on' : 'off'}
      </button>
      {hasSpare && (
        <button type="button" onClick={() => void player.addServer()}>
          Add a server
        </button>
      )}
    </fieldset>
  );
}
