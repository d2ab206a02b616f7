import type { Logger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import { Configuration } from '../../raft/configuration.ts';
import { decodeConfiguration, encodeConfiguration } from '../../raft/configuration-codec.ts';
import { EMPTY_STATUS, type NodeStatus } from '../../raft/node-status.ts';
import type { ConnectionLimiter } from '../network/connection-limiter.ts';
import type { StreamConnection } from '../stream/stream-layer.ts';
import { AnsweringConnection } from './request-server.ts';

/** The kind of the request for a {@link NodeStatus}. Lower kinds are those between replicas. */
export const STATUS_KIND = 32;

const MAX_REQUEST_BYTES = 4096;
/** One request at a time, so that a caller leaves the node time for its own work. */
const LIMITS = { startedAtOnce: 1, unanswered: 1, unansweredBytes: MAX_REQUEST_BYTES };

/** The body of the answer. A body is flat, so the members are bytes. */
export function encodeStatus(status: NodeStatus): unknown {
  return { ...status, members: encodeConfiguration(new Configuration(status.members)) };
}

/** Reads the body of an answer. Throws `ERR_MALFORMED_MESSAGE` for anything else. */
export function decodeStatus(body: unknown): NodeStatus {
  const { members, ...fields }: Record<string, unknown> = Object(body);
  const isWrong = ([key, example]: [string, unknown]) =>
    key !== 'members' && typeof fields[key] !== typeof example;
  if (!(members instanceof Uint8Array) || Object.entries(EMPTY_STATUS).some(isWrong)) {
    throw new RaftError('ERR_MALFORMED_MESSAGE', 'expected a status, got another answer');
  }
  return { ...EMPTY_STATUS, ...fields, members: decodeConfiguration(members).servers };
}

/** Answers the requests of a started stream for a node that is no replica. */
export function answerStatus(
  stream: StreamConnection,
  { clock, logger, limits }: { clock: Clock; logger: Logger; limits: ConnectionLimiter },
  status: () => NodeStatus,
): AnsweringConnection {
  const handle = async (kind: number): Promise<unknown> => {
    if (kind === STATUS_KIND) return encodeStatus(status());
    const text = `expected a request for the status, got one of kind ${kind}`;
    throw new RaftError('ERR_MALFORMED_MESSAGE', `${text}: this is a newRaft() node, no replica`);
  };
  const maxRequestBytes = () => MAX_REQUEST_BYTES;
  const options = { clock, logger, handle, maxRequestBytes, limits: LIMITS };
  return new AnsweringConnection(stream, options, limits);
}
