import type { NodeStatus, ServerID } from '../../index.ts';

/** The ID prefix of diskless workers. A configuration has no other field to mark them with. */
export const DISKLESS_WORKER_PREFIX = 'quorate/worker/';

/** True for a diskless worker: a non-voting replica that gets a new ID on every start. */
export function isDisklessWorker({ id }: { readonly id: ServerID }): boolean {
  return id.startsWith(DISKLESS_WORKER_PREFIX);
}

/** Removes diskless workers from a status: they are ephemeral, and no data depends on them. */
export function withoutDisklessWorkers<Status extends NodeStatus>(status: Status): Status {
  return {
    ...status,
    members: status.members.filter((one) => !isDisklessWorker(one)),
    followers: status.followers.filter((one) => !isDisklessWorker(one)),
  };
}
