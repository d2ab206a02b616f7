import type { RPCRequest } from '../../../../raft/ports/messages.ts';
import { RaftState } from '../../../../raft/state.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';
import type { NodeView } from '../../checker/node-view.ts';
import { isHeartbeat } from '../../checker/reference-rules.ts';

/** A timer may fire this late. */
const SLACK_MS = 25;

/** A follower that has received an announcement of a restore. */
interface Waiting {
  /** How long it may postpone an election; 0 once the announcement is withdrawn. */
  readonly graceMs: number;
  /** When it was last busy with its disk, its FSM or a snapshot. */
  busyMs: number;
}

/**
 * A follower waits for a silent leader that has announced a restore for at most its own grace
 * period. It does not wait without pre-vote, or after a heartbeat without the announcement.
 */
export const postponedElectionsBounded: Invariant = {
  name: 'postponed-elections-bounded',
  source: 'the docstring of Config.restoreGracePeriod',
  watch(facts, violated) {
    const waiting = new Map<string, Waiting>();
    const markBusy = ({ id }: NodeView): void => {
      const follower = waiting.get(id);
      if (follower !== undefined) follower.busyMs = facts.nowMs;
    };
    const endInstallation = (node: NodeView, request: RPCRequest): void => {
      if (request.kind === 'InstallSnapshotRequest') markBusy(node);
    };
    return {
      started({ id }) {
        waiting.delete(id);
      },
      errorSent: endInstallation,
      replySent(node, request, reply) {
        const { id, profile, restoreGraceMs } = node;
        endInstallation(node, request);
        if (!isHeartbeat(request)) return;
        const isAnnounced = request.restoring === true;
        if (!('success' in reply && reply.success) || !(isAnnounced || waiting.has(id))) return;
        const graceMs = isAnnounced && !profile.preVoteDisabled ? restoreGraceMs : 0;
        waiting.set(id, { graceMs, busyMs: facts.nowMs });
      },
      writeSynced: markBusy,
      stepped(node) {
        const { id, raft, profile } = node;
        const follower = waiting.get(id);
        if (follower === undefined) return;
        if (raft?.state() !== RaftState.Follower || raft.leader() === '') {
          waiting.delete(id);
          return;
        }
        const isWriting = !node.disk.isIdle || !node.stableDisk.isIdle;
        if (isWriting || node.isRestoring || facts.isBlockedOnFSM(node))
          follower.busyMs = facts.nowMs;
        const sinceMs = Math.max(node.lastContactMs ?? 0, node.resumedMs, follower.busyMs);
        const silentMs = facts.nowMs - sinceMs;
        if (silentMs <= follower.graceMs + 2 * profile.heartbeatTimeoutMs + SLACK_MS) return;
        if (facts.isInstalling(node)) {
          facts.exemptions.add('installing-snapshot');
          markBusy(node);
          return;
        }
        violated(`${id} still follows a leader that has been silent for ${silentMs.toFixed()} ms`);
      },
    };
  },
};
