import type { NodeFailure } from '../../raft/node-status.ts';
import { command } from './advice.ts';
import type { Finding } from './verdict-types.ts';

const DISK_FULL = /ERR_STORE_FULL|ENOSPC|EDQUOT|MDB_MAP_FULL|no space left/i;
const APPLY_FAILED = /ERR_FSM_APPLY|the state machine failed to apply/;
const DAMAGED = /ERR_\w+_(DAMAGED|CORRUPT)|ERR_STARTUP|ERR_STORE_READ|CRC mismatch/;
/** As `skipEntries` takes it. A batch has two, and the entry that throws is not known. */
const ENTRY_NAME = /\d+@\d+:[0-9a-f]{8}/g;

/** A server that has stopped by itself. */
export interface Stopped {
  /** Empty if it is not known. */
  readonly id: string;
  /** Its data directory, or "DIR". */
  readonly directory: string;
  /** The code may be empty, as in what a leader has heard. */
  readonly failure: Pick<NodeFailure, 'code' | 'message'>;
  /** Such as "14 min ago". */
  readonly when: string;
}

function applyAdvice(name: string, message: string): string[] {
  const names = message.match(ENTRY_NAME) ?? [];
  const setting = names.length === 1 ? `['${names[0]}']` : '[the text after entry= in the log]';
  const batch = 'to find the entry in the batch, start one server with `maxAppendEntries: 1`';
  return [
    `if any server has ever applied this entry, as when the others go on or a new release fails: ` +
      `start ${name} with the code that applied it, and change nothing else`,
    'only if none has, mend apply(): it must return an error for this command, not throw. ' +
      'Install that code on all servers, and start them',
    ...(message.includes('a batch') ? [batch] : []),
    `or, also only then: set \`skipEntries: ${setting}\` in the \`config\` of all, and start them`,
  ];
}

/** The cause and the advice if the failure is of a known kind, or else `null`. */
export function knownFailureFinding({ id, directory, failure, when }: Stopped): Finding | null {
  const name = id || 'this server';
  const stopped = `${id || 'This server'} stopped ${when}`;
  const text = `${failure.code} ${failure.message}`;
  // First, because the error of a state machine may have any text.
  if (APPLY_FAILED.test(text)) {
    const cause = `${stopped}: ${failure.message}. Its data is intact.`;
    return { code: 'apply-failed', id, cause, advice: applyAdvice(name, failure.message) };
  }
  if (DISK_FULL.test(text)) {
    const cause = `${stopped}: its disk is full. Its data is intact.`;
    const advice = [`free space on ${name}, but delete nothing in its data directory; start it`];
    return { code: 'disk-full', id, cause, advice };
  }
  if (failure.code === 'ERR_REMOVED') {
    const advice = [`leave ${name} stopped: if it starts, it joins again`];
    return { code: 'server-removed', id, cause: `${stopped}: it was removed.`, advice };
  }
  if (!DAMAGED.test(text)) return null;
  const advice = [`run ${command('verify', directory)} on its machine, and do what it says`];
  return { code: 'data-damaged', id, cause: `${stopped}: ${failure.message}.`, advice };
}

/** Why a server has stopped, and what to do. */
export function failureFinding(stopped: Stopped): Finding {
  const { id, failure, when } = stopped;
  return (
    knownFailureFinding(stopped) ?? {
      code: 'server-failed',
      id,
      cause: `${id || 'This server'} stopped ${when}: ${failure.message}.`,
      advice: [
        `look up ${failure.code || 'this text'} in docs/when-things-go-wrong.md, then start it`,
      ],
    }
  );
}
