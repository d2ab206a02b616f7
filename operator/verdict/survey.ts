import type { ServerAddress, ServerID } from '../../raft/configuration.ts';
import type { NodeStatus } from '../../raft/node-status.ts';

/** What every Raft server says in a reply. */
export type RaftFacts = Pick<NodeStatus, 'id' | 'term' | 'lastIndex'>;

/** What came back when a server was asked for its status. */
export type Answer =
  | { readonly kind: 'status'; readonly status: NodeStatus }
  /** It speaks only Raft: a Go server, or a node without `serveOperator`. */
  | ({ readonly kind: 'raft' } & RaftFacts)
  /** Nothing runs there, or it did not answer in time. */
  | { readonly kind: 'silent'; readonly error: string }
  /** Something runs there, but refuses the connection or its certificate is refused. */
  | { readonly kind: 'refused'; readonly error: string; readonly isTLS: boolean };

/** One server that was asked. */
export interface Asked {
  /** Who should be at the address; empty if only the address is known. */
  readonly id: ServerID;
  readonly address: ServerAddress;
  readonly answer: Answer;
  /** The member that passed the request on; empty if it was sent directly. */
  readonly via: ServerID;
}

/** The answers of all servers that any answer has named. */
export interface Survey {
  /** When they were asked, in milliseconds since 1970. */
  readonly timeMs: number;
  readonly servers: readonly Asked[];
}

/** The statuses of all servers that gave one. */
export function statusesOf({ servers }: Survey): NodeStatus[] {
  return servers.flatMap(({ answer }) => (answer.kind === 'status' ? [answer.status] : []));
}
