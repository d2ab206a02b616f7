import type { Action } from './action.ts';
import { groupsOf, type Picture } from './picture.ts';
import { type News, namesOf } from './story.ts';

/** What follows for servers that were cut off, or for those that are left. */
function reachOf(picture: Picture): string {
  const groups = groupsOf(picture);
  const [most] = groups;
  if (most === undefined) return 'No server runs.';
  const { needed } = most;
  const able = groups.find(({ isMajority }) => isMajority);
  if (able === undefined) return `Nowhere are ${needed} servers together, so nobody can decide.`;
  const names = namesOf(able.servers.map(({ id }) => id));
  return `${names} still reach each other. ${needed} are enough to go on.`;
}

const AFTER: Readonly<Record<string, readonly [string, string]>> = {
  start: ['starts again', 'It reads its log from its disk and waits for a leader.'],
  pause: ['stands still', 'It hears nothing and says nothing, and does not know it.'],
  resume: ['goes on', 'It does not know how long it stood still.'],
  wipe: ['starts with an empty disk', 'It has forgotten its log, and for whom it voted.'],
  add: ['is to become a member', 'It gets a vote when it has the log.'],
  reconnect: ['reaches the others again', ''],
  remove: ['is to leave the cluster', 'That is an entry of the log, which a majority must have.'],
};

/** What somebody did, and what follows; `null` when the answer will tell. */
export function tellAction(action: Action, after: Picture): News | null {
  const tell = (text: string, why: string): News => ({ server: null, text, why, isDetail: false });
  switch (action.do) {
    case 'part': {
      const verb = action.servers.length === 1 ? 'is' : 'are';
      return tell(`${namesOf(action.servers)} ${verb} cut off from the others.`, reachOf(after));
    }
    case 'cut':
    case 'join': {
      const [a, b] = action.servers;
      const text = action.do === 'cut' ? 'no longer reach each other' : 'reach each other again';
      return tell(`${a} and ${b} ${text}.`, '');
    }
    case 'heal':
      return tell('All servers reach each other again.', '');
    case 'stop':
      return tell(`${action.server} is stopped.`, reachOf(after));
    case 'write':
    case 'read':
    case 'clients-on':
    case 'clients-off':
    case 'snapshot':
      return null;
    default: {
      const [text = '', why = ''] = AFTER[action.do] ?? [];
      return { ...tell(`${action.server} ${text}.`, why), server: action.server };
    }
  }
}
