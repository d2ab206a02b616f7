import type { Invariant } from '../../checker/invariant-checker.ts';

/** A state machine is called again only when its last call has returned. */
export const oneCallOfTheFSM: Invariant = {
  name: 'one-call-of-the-fsm',
  source:
    'hashicorp/raft v1.7.3, runFSM (one goroutine makes all calls); docs/maintainers/behaviour.md, S140',
  watch(_facts, violated) {
    return {
      overlapped({ id }, call, running) {
        violated(`${id} calls ${call} of its state machine while ${running} runs`);
      },
    };
  },
};
