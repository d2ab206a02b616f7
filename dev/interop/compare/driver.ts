/** A call that both drivers implement. A node's address is its ID, and durations are in ms. */
export type Request = NodeRequest | LibraryRequest;

/** The points at which a script can block or fail a node: store writes and FSM calls. */
export type FaultPoint = 'log' | 'stable' | 'apply' | 'stall' | 'persist' | 'restore';

export interface NodeRequest {
  readonly op:
    | 'start' // with empty stores, and bootstrapped if `servers` is given
    | 'restart' // with the stores of the node's previous run
    | 'campaign' // shortens the node's one-hour timeouts to its lease, which starts an election
    | 'block'
    | 'unblock'
    | 'failOnce'
    | 'inspect'
    | 'readLog' // returns everything that the node has logged
    | 'bootstrapCluster'
    | 'apply'
    | 'applyLog' // with a wrong index, term and type
    | 'applyMany' // makes `count` calls before it waits, and returns the distinct errors
    | 'barrier'
    | 'verifyLeader'
    | 'addVoter'
    | 'addNonvoter'
    | 'demoteVoter'
    | 'removeServer'
    | 'transfer'
    | 'snapshot'
    | 'restore' // the node's newest snapshot
    | 'shutdown'
    | 'drainLeaderCh'
    | 'requestVote'; // sends the node a request from `server`
  readonly node: string;
  readonly server?: string;
  readonly servers?: readonly string[];
  readonly fsm?: 'configurationStore' | 'batching';
  readonly config?: { readonly batchApplyCh?: boolean; readonly leaderLeaseTimeout?: number };
  /** The command: `size` bytes, or the text in `data`, or else `null`. */
  readonly data?: string;
  readonly size?: number;
  readonly extensions?: string;
  readonly count?: number;
  readonly timeout?: number;
  readonly prevIndex?: number;
  /** Go has no checks to skip, so its driver ignores this option. */
  readonly unchecked?: boolean;
  readonly name?: FaultPoint;
  readonly term?: number;
  readonly lastIndex?: number;
  readonly lastTerm?: number;
}

export type LibraryRequest =
  | { readonly op: 'readPeersJSON' | 'readConfigJSON'; readonly path: string }
  | { readonly op: 'fillPipeline'; readonly address: string }
  | {
      readonly op:
        | 'constants'
        | 'useInmemStore'
        | 'useInmemTransport'
        | 'receiveFromClosedChannel'
        | 'pipelineCalls';
    };

/** The result of `inspect`. */
export interface NodeView {
  readonly state: string;
  /** The node converted to a string. */
  readonly text: string;
  readonly term: number;
  readonly storedTerm: number;
  readonly leader: string;
  readonly leaderAddress: string;
  readonly lastIndex: number;
  readonly appliedIndex: number;
  /** In milliseconds since the Unix epoch, or 0 if there was no contact. */
  readonly lastContact: number;
  readonly servers: string;
  readonly snapshots: readonly string[];
  /** The number of commands that the FSM has accepted. */
  readonly commands: number;
  /** The first calls that the FSM received. */
  readonly calls: readonly string[];
  readonly observations: readonly string[];
  /** The number of calls that are waiting at a blocked {@link FaultPoint}. */
  readonly blockedCalls: number;
  readonly fatal: string | null;
}

/** The result of every call that is pending when, or made after, a panic kills the Go process. */
export const PANICKED = 'a panic killed the process';

/** Makes calls to one implementation. An error from the library is part of the result. */
export interface Driver {
  readonly implementation: 'go' | 'quorate';
  call(request: Request): Promise<unknown>;
  close(): Promise<void>;
}
