import { humanizeCount } from '../../../internal/text.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import { STATUS } from '../../admin/requests/status.ts';
import { LOCKS, type LockList } from '../../replica/admin/locks.ts';
import { Connection, withConnectionFlags } from '../connection.ts';
import { formatJSON, formatTable } from '../terminal/format.ts';
import { addSubcommand, type Program } from './subcommand.ts';

const NO_LOCKS: LockList = { requests: [], count: 0 };

function formatLocks({ requests, count }: LockList): string[] {
  if (count === 0) return ['No locks are held or requested.'];
  // The sort is stable, so waiters stay in queue order.
  const rows = requests
    .toSorted((a, b) => a.name.localeCompare(b.name))
    .map(({ name, mode, server, token }) =>
      token === null
        ? [name, server, 'waiting', mode, '-']
        : [name, server, 'held', mode, `${token}`],
    );
  const table = formatTable([['lock', 'server', 'state', 'mode', 'token'], ...rows]);
  const omitted = count - requests.length;
  return omitted > 0 ? [...table, `and ${humanizeCount(omitted)} more`] : table;
}

function warningOf({ id, isReplica, leader }: AdminStatus): string | null {
  if (!isReplica) return `${id} is a newRaft() node. Locks require startReplica().`;
  return leader === '' ? `warning: ${id} has no known leader, so this list may be stale` : null;
}

/** Adds `quorate locks`. */
export function addLocks({ command, terminal }: Program): void {
  const description = 'list lock holders and waiters, as seen by one replica';
  withConnectionFlags(addSubcommand(command, 'locks <address>', description, 'locks 10.0.0.1:7400'))
    .option('--json', 'print JSON')
    .action((address, flags) =>
      Connection.use(flags, async (connection) => {
        const to = { id: '', address };
        const status = await connection.call(to, STATUS, null);
        const locks = status.isReplica ? await connection.call(to, LOCKS, null) : NO_LOCKS;
        const warning = warningOf(status);
        if (warning !== null) terminal.note(warning);
        if (flags.json) terminal.print(formatJSON(locks, 2), 'verbatim');
        else if (status.isReplica) for (const line of formatLocks(locks)) terminal.print(line);
      }),
    );
}
