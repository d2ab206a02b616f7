import type { Diagnosis, ServerRow } from '../../admin/diagnosis/diagnosis-types.ts';
import type { Change } from './view.ts';

/** Returns the changes that the dashboard offers for a server. */
export function offersFor(row: ServerRow, { leader, servers }: Diagnosis): Change['kind'][] {
  const canAskLeader = leader !== '' && !servers.some((one) => one.id === leader && one.isRaftOnly);
  const kinds: Change['kind'][] = [];
  // A full or stalled voter still counts as working, but its role names the fault.
  if (canAskLeader && row.isWorking && row.role === 'follower') kinds.push('transfer');
  if (row.isWorking && !row.isRaftOnly) kinds.push('snapshot');
  if (canAskLeader && !row.isWorking && row.role !== 'STARTING') kinds.push('remove');
  return kinds;
}
