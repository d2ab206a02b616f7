// Scripts for the situations in which quorate is documented to differ from Go.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '../../processes/cluster/wait.ts';
import { PANICKED } from './driver.ts';
import { existsInGo, quietPeriod, type Script } from './script.ts';

const MIB = 1024 * 1024;
const STOPPED = 'the node stopped, and raft.fatal reports:';
const ABC = '[{Voter a a} {Voter b b} {Voter c c}]';

/** Takes away the vote of `b` while `c` is down, which leaves no quorum. */
function loseQuorum(op: 'removeServer' | 'demoteVoter', serversInGo: string): Script {
  const documented = 'You remove or demote a voter';
  return {
    async run(s) {
      await s.cluster(['a', 'b', 'c']);
      await s.must('c', 'shutdown');
      await s.holdBackInGo('b');
      const change = await s.call('a', op, { server: 'b' });
      return { change, servers: (await s.view('a')).servers };
    },
    differences: {
      change: {
        documented,
        go: { error: 'ErrLeadershipLost' },
        quorate: { error: 'ERR_NO_QUORUM' },
      },
      servers: { documented, go: serversInGo, quorate: ABC },
    },
  };
}

export const DIFFERENCE_SCRIPTS = {
  'fails to store a new term': {
    async run(s) {
      await s.call('a', 'start');
      await s.call('a', 'failOnce', { name: 'stable' });
      // The response depends on how the process or node stops, so only its fate is compared.
      await s.call('a', 'requestVote', { server: 'b', term: 5 }).catch(() => {});
      return { fate: await s.fate('a'), laterCall: await s.call('a', 'barrier') };
    },
    differences: {
      fate: {
        documented: 'A fatal error occurs',
        go: PANICKED,
        quorate: `${STOPPED} injected failure`,
      },
      laterCall: {
        documented: 'A fatal error occurs',
        go: PANICKED,
        quorate: { error: 'ErrRaftShutdown' },
      },
    },
  },

  'applies a command that makes the FSM throw': {
    async run(s) {
      await s.cluster(['a']);
      await s.call('a', 'apply', { data: 'throw' });
      return { fate: await s.fate('a') };
    },
    differences: {
      fate: {
        documented: 'The FSM fails on a command',
        go: PANICKED,
        quorate: `${STOPPED} the FSM failed`,
      },
    },
  },

  'inspects a node while its FSM blocks': {
    isHeavy: true,
    async run(s) {
      await s.cluster(['a']);
      await s.call('a', 'block', { name: 'stall' });
      const apply = s.call('a', 'apply', { data: 'stall' });
      const view = await s.view('a', ({ calls }) => calls.some((call) => call.includes('stall')));
      await s.call('a', 'unblock', { name: 'stall' });
      return { respondsDuringApply: view.commands === 0, apply: await apply };
    },
    differences: {
      respondsDuringApply: { documented: 'The FSM is slow', go: true, quorate: false },
    },
  },

  'adds a voter that is not running': {
    async run(s) {
      // quorate waits for 10 election timeouts, so shorten them.
      await s.cluster(['a'], { config: { leaderLeaseTimeout: 1000 } });
      const change = await s.call('a', 'addVoter', { server: 'b' });
      return { change, servers: (await s.view('a')).servers };
    },
    differences: {
      change: {
        documented: 'You add a voter',
        go: { error: null, index: 4 },
        quorate: { error: 'ERR_SERVER_NOT_READY' },
      },
      servers: {
        documented: 'You add a voter',
        go: '[{Voter a a} {Voter b b}]',
        quorate: '[{Voter a a}]',
      },
    },
  },

  'removes a voter while a new voter is catching up': {
    async run(s) {
      await s.cluster(['a', 'b', 'c']);
      await s.call('d', 'start');
      await s.call('d', 'block', { name: 'log' });
      const add = s.must('a', 'addVoter', { server: 'd' }).then(() => 'resolved');
      await s.view('d', ({ blockedCalls }) => blockedCalls === 1);
      await s.must('a', 'removeServer', { server: 'c' });
      const afterRemoval = (await s.view('a')).servers;
      const addDuringCatchUp = await (s.driver.implementation === 'go'
        ? add
        : Promise.race([add, quietPeriod().then(() => 'pending')]));
      await s.call('d', 'unblock', { name: 'log' });
      await add;
      return { addDuringCatchUp, afterRemoval, afterBoth: (await s.view('a')).servers };
    },
    differences: {
      addDuringCatchUp: {
        documented: 'A client waits for your join handler',
        go: 'resolved',
        quorate: 'pending',
      },
      afterRemoval: {
        documented: 'You add a voter, and remove another without waiting',
        go: '[{Voter a a} {Voter b b} {Voter d d}]',
        quorate: '[{Voter a a} {Voter b b}]',
      },
    },
  },

  'lists snapshots while a follower restores one': {
    async run(s) {
      await s.cluster(['a']);
      await s.must('a', 'apply', { data: 'x' });
      await s.must('a', 'snapshot');
      // After a restore, a new server can catch up only from the snapshot.
      await s.must('a', 'restore');
      await s.call('b', 'start');
      await s.call('b', 'block', { name: 'restore' });
      await s.must('a', 'addNonvoter', { server: 'b', unchecked: true });
      const during = await s.view('b', ({ blockedCalls }) => blockedCalls === 1);
      await s.call('b', 'unblock', { name: 'restore' });
      await s.view('b', ({ commands, snapshots }) => commands === 1 && snapshots.length === 1);
      return { listedDuringRestore: during.snapshots.length };
    },
    differences: {
      listedDuringRestore: {
        documented: 'The FSM needs the index of the snapshot that it is restoring',
        go: 1,
        quorate: 0,
      },
    },
  },

  'fails a restore on a follower': {
    async run(s) {
      await s.cluster(['a']);
      await s.must('a', 'apply', { data: 'x' });
      await s.must('a', 'snapshot');
      await s.must('a', 'restore');
      await s.call('b', 'start');
      await s.call('b', 'failOnce', { name: 'restore' });
      await s.must('a', 'addNonvoter', { server: 'b', unchecked: true });
      const b = await s.view('b', (view) => view.commands === 1 || view.state === 'Shutdown');
      return { follower: [b.state, b.commands] };
    },
    differences: {
      follower: {
        documented: 'The FSM fails to restore a snapshot from the leader',
        go: ['Follower', 1],
        quorate: ['Shutdown', 0],
      },
    },
  },

  'removes a voter that the quorum needs': loseQuorum('removeServer', '[{Voter a a} {Voter c c}]'),

  'demotes a voter that the quorum needs': loseQuorum(
    'demoteVoter',
    '[{Voter a a} {Nonvoter b b} {Voter c c}]',
  ),

  'applies very large commands': {
    async run(s) {
      await s.cluster(['a']);
      return {
        atLimit: await s.call('a', 'apply', { size: 8 * MIB }),
        aboveLimit: await s.call('a', 'apply', { size: 8 * MIB + 1 }),
      };
    },
    differences: {
      aboveLimit: {
        documented: 'A command is very large',
        go: { error: null, index: 5, response: 2 },
        quorate: { error: 'ERR_COMMAND_TOO_LARGE' },
      },
    },
  },

  'submits more than 256 MiB at once': {
    isHeavy: true,
    async run(s) {
      await s.cluster(['a']);
      return {
        errors: await s.call('a', 'applyMany', { count: 40, size: 8 * MIB }),
        laterCall: await s.call('a', 'barrier'),
      };
    },
    differences: {
      errors: {
        documented: 'The leader cannot keep up with commands',
        go: [],
        quorate: ['ErrEnqueueTimeout'],
      },
    },
  },

  'fails a log write on the leader': {
    async run(s) {
      await s.cluster(['a', 'b']);
      await s.call('a', 'failOnce', { name: 'log' });
      await s.call('a', 'apply', { data: 'x' });
      const { observations } = await s.view('a', (view) =>
        view.observations.some((observation) => /RaftState (Follower|Shutdown)/.test(observation)),
      );
      const states = observations.filter((observation) => observation.startsWith('RaftState'));
      return { next: states[states.indexOf('RaftState Leader') + 1] };
    },
    differences: {
      next: {
        documented: 'A log write fails on the leader',
        go: 'RaftState Follower',
        quorate: 'RaftState Shutdown',
      },
    },
  },

  'fails a log write on a follower': {
    async run(s) {
      await s.cluster(['a', 'b', 'c']);
      await s.call('b', 'failOnce', { name: 'log' });
      const apply = await s.call('a', 'apply', { data: 'x' });
      const b = await s.view('b', (view) => view.commands === 1 || view.state === 'Shutdown');
      return { apply, follower: [b.state, b.commands] };
    },
    differences: {
      follower: {
        documented: 'A log write fails on a follower',
        go: ['Follower', 1],
        quorate: ['Shutdown', 0],
      },
    },
  },

  'fills a pipeline with the default limit': {
    async run({ driver }) {
      const server = createServer((socket) => socket.on('error', () => {}).resume());
      await once(server.listen(0, '127.0.0.1'), 'listening');
      try {
        const bound = server.address();
        if (bound === null || typeof bound === 'string') throw new Error('expected a TCP port');
        await driver.call({ op: 'fillPipeline', address: `127.0.0.1:${bound.port}` });
        const calls = () => driver.call({ op: 'pipelineCalls' });
        const capacity = driver.implementation === 'go' ? 2 : 32;
        await waitFor('a full pipeline', async () => Number(await calls()) >= capacity);
        await quietPeriod();
        return { blockedAtCall: await calls() };
      } finally {
        server.close();
      }
    },
    differences: { blockedAtCall: { documented: '`MaxRPCsInFlight` is 0', go: 2, quorate: 32 } },
  },

  'submits a command during a log write, with and without batchApplyCh': {
    async run(s) {
      async function submitDuringWrite(node: string, batchApplyCh: boolean): Promise<unknown> {
        await s.cluster([node], { config: { batchApplyCh } });
        await s.call(node, 'block', { name: 'log' });
        const first = s.call(node, 'apply', { data: 'first' });
        await s.view(node, ({ blockedCalls }) => blockedCalls === 1);
        const second = s.call(node, 'apply', { data: 'second', timeout: 1000 });
        // Only a call that is not buffered can time out while the write is blocked.
        await (s.driver.implementation === 'go' && !batchApplyCh ? second : sleep(2000));
        await s.call(node, 'unblock', { name: 'log' });
        await first;
        return second;
      }
      const [unset, set] = await Promise.all([
        submitDuringWrite('a', false),
        submitDuringWrite('b', true),
      ]);
      return { unset, set };
    },
    differences: {
      unset: {
        documented: '`BatchApplyCh` is set',
        go: { error: 'ErrEnqueueTimeout' },
        quorate: { error: null, index: 5, response: 2 },
      },
    },
  },

  'reads leaderCh after shutdown': {
    async run(s) {
      await s.cluster(['a']);
      const asLeader = await s.call('a', 'drainLeaderCh');
      await s.must('a', 'shutdown');
      return { asLeader, afterShutdown: await s.call('a', 'drainLeaderCh') };
    },
    differences: {
      afterShutdown: {
        documented: 'The node shuts down',
        go: { values: [false], closed: false },
        quorate: { values: [false], closed: true },
      },
    },
  },

  'observes a sole voter from the line after newRaft': {
    async run(s) {
      await s.cluster(['a']);
      const { observations } = await s.view('a');
      await s.must('a', 'shutdown');
      return {
        // Go makes these observations from two goroutines, in either order.
        atShutdown: (await s.view('a')).observations.slice(observations.length).sort(),
        shared: observations.filter(existsInGo),
        additional: observations.filter((observation) => !existsInGo(observation)),
      };
    },
    differences: {
      additional: {
        documented: 'Observers receive two additional kinds of observation',
        go: [],
        quorate: ['HeartbeatTimeoutObservation', 'ElectionObservation'],
      },
    },
  },

  'logs an election and a failed request': {
    async run(s) {
      await s.cluster(['a']);
      await s.must('a', 'addNonvoter', { server: 'b', unchecked: true });
      const log = await waitFor('both failures', async () => {
        const text = String(await s.call('a', 'readLog'));
        return (
          text.includes('failed to heartbeat') && text.includes('failed to appendEntries') && text
        );
      });
      const lines = log.replace(/^\d{4}-\S+ /gm, 'TIME ').split('\n');
      const indexOf = (message: string) => lines.findIndex((line) => line.includes(message));
      const election = lines.slice(0, indexOf('entering leader state') + 1);
      const debug = election.filter((line) => line.includes('[DEBUG]'));
      return {
        election: election.filter((line) => !debug.includes(line)),
        debug: debug.filter((line) => !line.includes('pre-vote received')).sort(),
        change: lines[indexOf('updating configuration')],
        append: lines[indexOf('failed to appendEntries')],
        heartbeat: lines[indexOf('failed to heartbeat')],
        logsOwnPreVote: log.includes('pre-vote received'),
        logsClusterID: log.includes('server belongs to cluster'),
      };
    },
    differences: {
      logsOwnPreVote: { documented: '`pre-vote received` is not logged', go: true, quorate: false },
      logsClusterID: { documented: 'quorate logs additional messages', go: false, quorate: true },
    },
  },

  'shuts down the leader': {
    async run(s) {
      await s.cluster(['a', 'b']);
      const shutdown = await s.call('a', 'shutdown');
      await quietPeriod();
      const { state, term } = await s.view('b', (view) => view.state !== 'Candidate');
      return { shutdown, follower: [state, term] };
    },
    differences: {
      follower: {
        documented: 'You shut down the leader',
        go: ['Follower', 2],
        quorate: ['Leader', 3],
      },
    },
  },
} satisfies Record<string, Script>;
