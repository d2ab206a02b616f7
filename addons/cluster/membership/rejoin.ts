/** Each founder writes its own first entry, and may list by name a member that has already joined. */

import type { Future } from '../../../index.ts';
import { sleep } from '../../../internal/time/wait.ts';
import type { LocalServer } from '../local-server.ts';

const POLL_MS = 1000;

/**
 * Waits until a leader's configuration has replaced this server's first entry, and joins again if it
 * spells this server's address differently. Otherwise, the server would not campaign until a restart.
 */
export async function rejoinIfRespelled(local: LocalServer, rejoin: () => Future<void>) {
  const { raft, id, address, clock, closing, logger } = local;
  const first = raft.status();
  if (local.hasJoinedAsFounder || first.configurationIndex > 1 || first.members.length < 2) return;
  local.hasJoinedAsFounder = true;
  for (;;) {
    await sleep(clock, POLL_MS, closing);
    if (closing.aborted) return;
    // The members may never change, and `status()` would measure the disk each time.
    if (raft.getConfiguration().index() <= 1) continue;
    const { members, configurationIndex, commitIndex } = raft.status();
    if (members.some((member) => member.id === id && member.address !== address)) break;
    if (configurationIndex > 1 && configurationIndex <= commitIndex) return;
  }
  const error = await rejoin().error();
  if (error === null || closing.aborted) return;
  logger.warn({ error }, "failed to update this server's listed address");
}
