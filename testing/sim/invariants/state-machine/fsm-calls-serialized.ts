import type { Invariant } from '../../checker/invariant-checker.ts';

/** Calls to a state machine never overlap. */
export const fsmCallsSerialized: Invariant = {
  name: 'fsm-calls-serialized',
  source: 'hashicorp/raft v1.7.3, runFSM (one goroutine makes all calls)',
  watch(_facts, violated) {
    return {
      overlapped({ id }, call, running) {
        violated(`${id} called ${call} on its FSM while ${running} was still running`);
      },
    };
  },
};
