/** Reacts to changes of leadership and membership. Both loops end when the node stops. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Channel, type Observation } from 'quorate';
import { newObserver } from 'quorate/observer';
import { encodeCommand } from './fsm.ts';
import { REQUEST_TIMEOUT_MS, type Service } from './service.ts';

const LEADER_INTERVAL_MS = 1000;
const HANDOVER_INTERVAL_MS = 250;
const MAX_QUEUED_OBSERVATIONS = 64;

/** Does the leader's periodic work until `signal` is aborted. Add your own work to this loop. */
async function leaderLoop({ raft, fsm, self }: Service, signal: AbortSignal): Promise<void> {
  // A new leader's FSM may not have applied everything that earlier leaders committed.
  await raft.barrier({ signal });
  while (!signal.aborted) {
    // Tell the followers where to forward requests. Keep checking, because restoring a backup
    // brings back an old address.
    const leader = { ...self, clusterID: raft.clusterID() };
    if (!isDeepStrictEqual(fsm.leader(), leader)) {
      await raft.apply(encodeCommand({ type: 'leader', leader }), { signal });
    }
    await sleep(LEADER_INTERVAL_MS, undefined, { signal });
  }
}

/** Restarts the loop after an error that does not end the leadership, such as a failed transfer. */
async function lead(service: Service, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    try {
      await leaderLoop(service, signal);
    } catch (error) {
      if (signal.aborted) return;
      service.logger.warn({ error }, 'the leader loop failed');
      await sleep(LEADER_INTERVAL_MS);
    }
  }
}

/** Runs the leader loop whenever this server is the leader. */
export async function monitorLeadership(service: Service): Promise<void> {
  let leadership = new AbortController();
  let loop = Promise.resolve();
  for await (const isLeader of service.raft.leaderCh()) {
    // The channel keeps only its latest value, so `true` can follow `true`.
    leadership.abort();
    await loop;
    leadership = new AbortController();
    if (isLeader) loop = lead(service, leadership.signal);
  }
  leadership.abort();
}

/** Prepares to stop without leaving a write in doubt. On a follower, both calls fail harmlessly. */
export async function handOver(service: Service): Promise<void> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  // Refuse new writes and commit the others, because a former leader cannot report their outcome.
  service.isStopping = true;
  await service.raft.barrier({ signal }).error();
  // Let the peers close their connections. If we closed one, a write could already be on its way.
  do {
    await service.raft.leadershipTransfer().error();
    await sleep(HANDOVER_INTERVAL_MS);
  } while (service.peerSockets.size > 0 && !signal.aborted);
}

/** Logs leader changes. The leader also logs when it starts or stops replicating to a peer. */
export async function logObservations({ raft, logger }: Service): Promise<void> {
  const observations = new Channel<Observation>(MAX_QUEUED_OBSERVATIONS);
  const blocking = false;
  const observer = newObserver(observations, blocking, null);
  raft.registerObserver(observer);
  void raft.stopped.then(() => {
    raft.deregisterObserver(observer);
    observations.close();
  });
  for await (const { data } of observations) {
    if (data.kind === 'LeaderObservation') {
      logger.info({ leader: data.leaderID }, 'leader changed');
    } else if (data.kind === 'PeerObservation') {
      logger.info({ peer: data.peer.id }, data.removed ? 'peer removed' : 'peer added');
    }
  }
}
