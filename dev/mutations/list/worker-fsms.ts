import type { Mutant } from '../mutant.ts';

/** Mutants in how the commands and calls of a worker FSM are scheduled. */
export const workerFSMMutants: readonly Mutant[] = [
  {
    name: 'thread-responses-from-first-batch',
    title: 'every batch in flight is answered with the responses of the first',
    file: 'raft/runtime/fsm/fsm-loop.ts',
    find: 'sent.push({ batch, wanted, results });',
    replace: 'sent.push({ batch, wanted, results: sent[0]?.results ?? results });',
    search: 'raft',
    test: 'worker/worker-fsm.integration.test.ts',
  },
  {
    name: 'thread-lane-keeps-turn',
    title: 'a backlog of calls or commands starves the other lane',
    file: 'worker/turn-queue.ts',
    find: 'if (this.#isTurnOver) return;',
    replace: '',
    search: 'raft',
    test: 'worker/hosted-fsm.test.ts',
  },
  {
    name: 'thread-restore-overtakes-calls',
    title: 'a call sees a restore that was requested after it',
    file: 'worker/turn-queue.ts',
    find: 'const own = this.#addPhase();',
    replace: 'const own = this.#newest;',
    search: 'raft',
    test: 'worker/hosted-fsm.test.ts',
  },
  {
    name: 'thread-applies-after-stop',
    title: 'waiting commands are applied after a shutdown or an uncaught error',
    file: 'worker/hosted-fsm.ts',
    find: 'if (this.#stoppedAtMs === null) return;',
    replace: 'return;',
    search: 'raft',
    test: 'worker/hosted-fsm.test.ts',
  },
];
