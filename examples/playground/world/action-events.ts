import type { Action } from './action.ts';
import { type EventDescription, formatList } from './events.ts';
import { type Frame, partitionsOf } from './frame.ts';

/** Describes which servers, if any, still have a quorum. */
function describeQuorum(frame: Frame): string {
  const groups = partitionsOf(frame);
  const [largest] = groups;
  if (largest === undefined) return 'No server is running.';
  const { needed } = largest;
  const majority = groups.find(({ isMajority }) => isMajority);
  if (majority === undefined)
    return `No partition has a quorum of ${needed}, so nothing can commit.`;
  const names = formatList(majority.servers.map(({ id }) => id));
  if (majority.servers.length === 1) return `${names} is the only voter, so it is a quorum.`;
  return `${names} are still connected, and a quorum needs only ${needed}.`;
}

const DESCRIPTIONS: Readonly<Record<string, readonly [string, string]>> = {
  start: ['restarts', 'It loads its log from disk and waits for a leader.'],
  pause: ['is paused', 'It cannot send or process messages.'],
  resume: ['resumes', 'It is unaware that it was paused.'],
  wipe: ['restarts with an empty disk', 'It has lost its log and its vote.'],
  add: ['is joining the cluster', 'It becomes a voter once a leader has brought it up to date.'],
  reconnect: ['is reconnected', ''],
};

/** Describes an action and its effect. Returns `null` if only its result is reported. */
export function describeAction(action: Action, after: Frame): EventDescription | null {
  const newEvent = (text: string, why: string): EventDescription => ({
    server: null,
    text,
    why,
    isDetail: false,
  });
  switch (action.do) {
    case 'part': {
      const verb = action.servers.length === 1 ? 'is' : 'are';
      return newEvent(
        `${formatList(action.servers)} ${verb} partitioned from the rest.`,
        describeQuorum(after),
      );
    }
    case 'cut':
    case 'join': {
      const [a, b] = action.servers;
      const text = action.do === 'cut' ? 'are disconnected' : 'are reconnected';
      return newEvent(`${a} and ${b} ${text}.`, '');
    }
    case 'heal':
      return newEvent('All links are restored.', '');
    case 'stop':
      return newEvent(`${action.server} is stopped.`, describeQuorum(after));
    case 'write':
    case 'read':
    case 'clients-on':
    case 'clients-off':
    case 'snapshot':
    case 'remove':
      return null;
    default: {
      const [text = '', why = ''] = DESCRIPTIONS[action.do] ?? [];
      return { ...newEvent(`${action.server} ${text}.`, why), server: action.server };
    }
  }
}
