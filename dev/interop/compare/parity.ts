// Scripts for the documentation's claims that quorate behaves as Go does.
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeRequest, NodeView } from './driver.ts';
import { existsInGo, quietPeriod, type Results, type Script, type Session } from './script.ts';

const LEADER_CALLS = [
  'apply',
  'applyLog',
  'barrier',
  'verifyLeader',
  'addVoter',
  'addNonvoter',
  'demoteVoter',
  'removeServer',
  'transfer',
] as const;

async function makeLeaderCalls(s: Session, node: string): Promise<Results> {
  const results: Results = {};
  for (const op of LEADER_CALLS) results[op] = await s.call(node, op, { data: 'x', server: 'a' });
  return results;
}

async function viewInGoTerms(s: Session, node: string): Promise<NodeView> {
  const view = await s.view(node);
  return { ...view, observations: view.observations.filter(existsInGo) };
}

/** Returns the node's snapshots, without the time in their IDs. */
async function snapshotsOf(s: Session, node: string): Promise<string[]> {
  return (await s.view(node)).snapshots.map((meta) => meta.replace(/-\d{13} /, '-TIME '));
}

/** Applies a command and a membership change, and takes a snapshot. */
function notifyFSM(fsm: NodeRequest['fsm']): Script {
  return {
    async run(s) {
      await s.cluster(['a'], fsm && { fsm });
      await s.call('b', 'start');
      const apply = await s.call('a', 'apply', { data: 'x' });
      await s.must('a', 'addNonvoter', { server: 'b' });
      const beforeBarrier = await s.call('a', 'snapshot');
      await s.must('a', 'barrier');
      const snapshot = await s.call('a', 'snapshot');
      const { calls } = await s.view('a', (view) => view.calls.at(-1) === 'release');
      return { apply, beforeBarrier, snapshot, calls, snapshots: await snapshotsOf(s, 'a') };
    },
  };
}

export const PARITY_SCRIPTS = {
  'reads the constants and the default config': {
    run: async ({ driver }) => ({ constants: await driver.call({ op: 'constants' }) }),
  },

  'uses the in-memory store and the log cache': {
    run: async ({ driver }) => ({ store: await driver.call({ op: 'useInmemStore' }) }),
  },

  'uses the in-memory transport': {
    run: async ({ driver }) => ({ transport: await driver.call({ op: 'useInmemTransport' }) }),
  },

  'receives from a closed channel': {
    run: async ({ driver }) => ({
      received: await driver.call({ op: 'receiveFromClosedChannel' }),
    }),
  },

  'reads peers.json': {
    async run({ driver }) {
      await using directory = await mkdtempDisposable(join(tmpdir(), 'quorate-compare-'));
      async function read(op: 'readPeersJSON' | 'readConfigJSON', text: string): Promise<unknown> {
        const path = join(directory.path, 'peers.json');
        await writeFile(path, text);
        return driver.call({ op, path });
      }
      return {
        trailingText: await read('readPeersJSON', '["a:1", "b:1"] and more'),
        nullPeers: await read('readPeersJSON', 'null'),
        nullConfig: await read('readConfigJSON', 'null'),
        duplicate: await read('readPeersJSON', '["a:1", "a:1"]'),
        emptyID: await read('readConfigJSON', '[{"address":"a:1"}]'),
        emptyAddress: await read('readConfigJSON', '[{"id":"a"}]'),
        noVoter: await read('readConfigJSON', '[{"id":"a","address":"a:1","non_voter":true}]'),
        keys: await read(
          'readConfigJSON',
          '[{"ID":"x","id":"a","Address":"a:1","non_voter":null},' +
            '{"id":"b","address":"b:1","NON_VOTER":true}]',
        ),
      };
    },
  },

  'bootstraps, elects a leader and restarts': {
    async run(s) {
      await s.call('a', 'start');
      const empty = await s.view('a');
      const bootstrap = await s.call('a', 'bootstrapCluster', { servers: ['a'] });
      const again = await s.call('a', 'bootstrapCluster', { servers: ['a'] });
      await s.elect('a');
      const leader = await viewInGoTerms(s, 'a');
      await s.must('a', 'apply', { data: 'x' });
      await s.must('a', 'shutdown');
      await s.call('a', 'restart');
      await s.elect('a');
      const restarted = await viewInGoTerms(s, 'a');
      return { empty, bootstrap, again, leader, restarted };
    },
  },

  'observes an election, a failed follower and its return': {
    async run(s) {
      await s.cluster(['a', 'b', 'c']);
      const follower = (await s.view('b')).observations;
      await s.must('c', 'shutdown');
      await s.view('a', (view) => view.observations.includes('FailedHeartbeatObservation c'));
      await s.call('c', 'restart');
      const { observations } = await s.view('a', (view) =>
        view.observations.includes('ResumedHeartbeatObservation c'),
      );
      // How many heartbeats fail depends on timing, as does whether b's vote is needed.
      return {
        leader: [...new Set(observations)].filter(existsInGo),
        restarted: (await s.view('c', ({ leader }) => leader === 'a')).observations,
        follower: follower.filter((observation) => !observation.startsWith('Request')),
      };
    },
  },

  'applies ordinary, empty and rejected commands': {
    async run(s) {
      await s.cluster(['a']);
      return {
        ordinary: await s.call('a', 'apply', { data: 'x' }),
        empty: await s.call('a', 'apply', { data: '' }),
        nil: await s.call('a', 'apply'),
        rejected: await s.call('a', 'apply', { data: 'reject' }),
        fullEntry: await s.call('a', 'applyLog', { data: 'y', extensions: 'z' }),
        barrier: await s.call('a', 'barrier'),
        verifyLeader: await s.call('a', 'verifyLeader'),
        calls: (await s.view('a')).calls,
      };
    },
  },

  'calls a follower and a stopped node': {
    async run(s) {
      await s.cluster(['a', 'b', 'c']);
      const follower = await makeLeaderCalls(s, 'b');
      const { leader, leaderAddress, text } = await s.view('b');
      await s.must('b', 'shutdown');
      // Go's buffered channels can accept these two calls after shutdown, and never answer them.
      const calls = LEADER_CALLS.filter((op) => op !== 'verifyLeader' && op !== 'transfer');
      const stopped: Results = {};
      for (const op of [...calls, 'snapshot', 'shutdown'] as const) {
        stopped[op] = await s.call('b', op, { data: 'x', server: 'a' });
      }
      return { follower, leader, leaderAddress, text, stopped };
    },
  },

  'submits 70,000 commands without a timeout': {
    isHeavy: true,
    async run(s) {
      await s.cluster(['a']);
      const errors = await s.call('a', 'applyMany', { count: 70_000, data: 'x' });
      return { errors, commands: (await s.view('a')).commands };
    },
  },

  'times out a command on a busy leader': {
    isHeavy: true,
    async run(s) {
      await s.cluster(['a']);
      await s.call('a', 'block', { name: 'log' });
      // quorate's leader accepts commands until 64 MiB are in flight.
      const backlog = s.call('a', 'applyMany', { count: 12, size: 8 * 1024 * 1024 });
      await s.view('a', ({ blockedCalls }) => blockedCalls === 1);
      const timedOut = await s.call('a', 'apply', { data: 'late', timeout: 50 });
      await s.call('a', 'unblock', { name: 'log' });
      return { timedOut, backlog: await backlog, commands: (await s.view('a')).commands };
    },
  },

  'waits for a slow FSM beyond the timeout': {
    async run(s) {
      await s.cluster(['a']);
      await s.call('a', 'block', { name: 'apply' });
      const apply = s.call('a', 'apply', { data: 'x', timeout: 1000 });
      const { appliedIndex, commands } = await s.view(
        'a',
        (view) => view.blockedCalls === 1 && view.appliedIndex === view.lastIndex,
      );
      await sleep(1200);
      await s.call('a', 'unblock', { name: 'apply' });
      return { appliedIndex, commands, apply: await apply };
    },
  },

  'notifies a plain FSM': notifyFSM(undefined),
  'notifies an FSM that stores configurations': notifyFSM('configurationStore'),
  'notifies a batching FSM': notifyFSM('batching'),

  'takes overlapping snapshots and restores one': {
    async run(s) {
      await s.cluster(['a']);
      await s.must('a', 'apply', { data: 'x' });
      await s.call('a', 'block', { name: 'persist' });
      const first = s.call('a', 'snapshot');
      await s.view('a', ({ blockedCalls }) => blockedCalls === 1);
      await s.must('a', 'apply', { data: 'y' });
      const second = s.call('a', 'snapshot');
      await quietPeriod();
      await s.call('a', 'unblock', { name: 'persist' });
      const results = await Promise.all([first, second]);
      await s.must('a', 'apply', { data: 'lost' });
      const restore = await s.call('a', 'restore');
      const { calls, commands } = await s.view('a');
      return { results, restore, calls, commands, snapshots: await snapshotsOf(s, 'a') };
    },
  },

  'changes the membership and transfers leadership': {
    async run(s) {
      await s.cluster(['a']);
      await s.call('b', 'start');
      const results: Results = {
        lastVoter: await s.call('a', 'removeServer', { server: 'a' }),
        add: await s.call('a', 'addVoter', { server: 'b' }),
        addAgain: await s.call('a', 'addVoter', { server: 'b' }),
        staleIndex: await s.call('a', 'demoteVoter', { server: 'b', prevIndex: 1 }),
        absentNonvoter: await s.call('a', 'addNonvoter', { server: 'c' }),
        toItself: await s.call('a', 'transfer', { server: 'a' }),
        transfer: await s.call('a', 'transfer', { server: 'b' }),
      };
      await s.view('b', ({ state }) => state === 'Leader');
      await s.must('b', 'barrier');
      const demote = await s.call('b', 'demoteVoter', { server: 'a' });
      const demoted = (await s.view('b')).servers;
      const remove = await s.call('b', 'removeServer', { server: 'a' });
      const removed = (await s.view('b')).servers;
      const leaderCh = await s.call('a', 'drainLeaderCh');
      return { ...results, leaderCh, demote, demoted, remove, removed };
    },
  },

  'adds an unchecked voter to a one-node cluster before it runs': {
    async run(s) {
      await s.cluster(['a']);
      const add = await s.call('a', 'addVoter', { server: 'b', unchecked: true });
      await s.call('b', 'start');
      const apply = await s.call('a', 'apply', { data: 'x' });
      const { servers, calls } = await s.view('b', ({ commands }) => commands === 1);
      return { add, apply, servers, calls };
    },
  },

  'makes an unchecked removal that loses the quorum': {
    async run(s) {
      await s.cluster(['a', 'b', 'c']);
      await s.must('c', 'shutdown');
      await s.holdBackInGo('b');
      const remove = await s.call('a', 'removeServer', { server: 'b', unchecked: true });
      return { remove, servers: (await s.view('a')).servers };
    },
  },

  'restores while a membership change is uncommitted': {
    async run(s) {
      await s.cluster(['a', 'b']);
      await s.must('a', 'apply', { data: 'x' });
      await s.must('a', 'snapshot');
      await s.view('b', ({ commands }) => commands === 1);
      await s.call('b', 'block', { name: 'log' });
      const change = s.call('a', 'addNonvoter', { server: 'c', unchecked: true });
      await s.view('b', ({ blockedCalls }) => blockedCalls === 1);
      const restore = await s.call('a', 'restore');
      await s.call('b', 'unblock', { name: 'log' });
      return { restore, change: await change };
    },
  },

  'asks an empty node and a member for votes': {
    async run(s) {
      await s.call('empty', 'start');
      await s.call('a', 'start', { servers: ['a', 'b', 'c'] });
      const vote = (server: string, term: number, lastIndex = 1) =>
        s.call('a', 'requestVote', { server, term, lastIndex, lastTerm: 1 });
      return {
        empty: await s.call('empty', 'requestVote', { server: 'b', term: 2 }),
        shorterLog: await vote('b', 3, 0),
        olderTerm: await vote('b', 2),
        granted: await vote('b', 3),
        repeated: await vote('b', 3),
        rival: await vote('c', 3),
        nextTerm: await vote('c', 4),
        observations: (await s.view('a')).observations,
        storedTerm: (await s.view('a')).storedTerm,
      };
    },
  },

  'reads lastContact with and without a leader': {
    async run(s) {
      await s.call('alone', 'start');
      await s.cluster(['a', 'b', 'c']);
      const earlier = (await s.view('b')).lastContact;
      await s.view('b', ({ lastContact }) => lastContact > earlier);
      await s.must('b', 'shutdown');
      const values = new Set<number>();
      for (let i = 0; i < 200; i++) values.add((await s.view('b')).lastContact);
      return { never: (await s.view('alone')).lastContact, valuesWithoutContact: values.size };
    },
  },
} satisfies Record<string, Script>;
