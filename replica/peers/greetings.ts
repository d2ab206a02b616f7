import { utf8, utf8ToString } from '../../internal/bytes.ts';
import { LimitedLogger } from '../../internal/log/limited-logger.ts';
import type { Logger } from '../../internal/log/logger.ts';
import { RaftError } from '../../internal/raft-error.ts';
import type { Clock } from '../../internal/time/clock.ts';
import type { Greeter } from '../../operator/protocol/request-client.ts';
import type { ServerAddress, ServerID } from '../../raft/configuration.ts';
import { isClusterName } from './cluster-name.ts';
import { RequestKind } from './replica-protocol.ts';

/** An id has 512 bytes at most, and a name 128. */
export const MAX_GREETING_BYTES = 1024;

/** What a replica says of itself at the beginning of a connection. */
export interface Greeting {
  readonly id: ServerID;
  /** The name of its cluster. */
  readonly cluster: string;
  /** The ID of its cluster; '' while it knows none. */
  readonly clusterID: string;
}

/** What {@link Greetings} need. */
export interface GreetingsOptions extends Omit<Greeting, 'clusterID'> {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The bytes of a greeting. The id is last, as only it may have spaces. */
function encodeGreeting({ cluster, clusterID, id }: Greeting): Uint8Array {
  return utf8(`${cluster} ${clusterID} ${id}`);
}

/** Undoes {@link encodeGreeting}. Returns `null` for anything else. */
export function decodeGreeting(bytes: unknown): Greeting | null {
  if (!(bytes instanceof Uint8Array) || bytes.length > MAX_GREETING_BYTES) return null;
  const text = utf8ToString(bytes);
  const [, cluster = '', clusterID = '', id] = /^(\S*) (\w*) (.+)$/s.exec(text) ?? [];
  if (id === undefined || !isClusterName(cluster)) return null;
  return { cluster, clusterID, id };
}

/** Checks who is at the other end of a connection. Logs other clusters once a minute. */
export class Greetings implements Greeter {
  readonly kind = RequestKind.Greet;
  readonly #options: GreetingsOptions;
  readonly #log: LimitedLogger;
  #clusterID: () => string = () => '';

  constructor(options: GreetingsOptions) {
    this.#options = options;
    this.#log = new LimitedLogger(options.logger);
  }

  get #own(): Greeting {
    const { id, cluster } = this.#options;
    return { id, cluster, clusterID: this.#clusterID() };
  }

  /** Takes the cluster ID from the node, which has started. */
  use(clusterID: () => string): void {
    this.#clusterID = clusterID;
  }

  /** The greeting of this replica. */
  body(): Uint8Array {
    return encodeGreeting(this.#own);
  }

  /** Answers a greeting, also one of another cluster: then both sides log it, and the other closes. */
  answer(greeting: unknown): Uint8Array {
    this.validate(greeting, 'the other end of a connection');
    return this.body();
  }

  /** The error for a replica of another name, or `null`. */
  validateName(other: Greeting, address: ServerAddress): RaftError | null {
    const own = this.#own;
    if (own.cluster === other.cluster) return null;
    const text =
      `expected a replica of cluster "${own.cluster}" at ${address}, got ${other.id} of cluster ` +
      `"${other.cluster}": correct the address, or the option cluster`;
    return this.#report('refusing a replica of another cluster', text);
  }

  /**
   * The error for a replica of another name or cluster ID, or one that is not `id`; or `null`.
   *
   * @param id '' for any replica of this cluster
   */
  validate(greeting: unknown, address: ServerAddress, id: ServerID = ''): RaftError | null {
    const own = this.#own;
    const other = decodeGreeting(greeting);
    if (other === null) {
      return new RaftError('ERR_MALFORMED_MESSAGE', `expected a greeting of ${address}, got none`);
    }
    const wrongName = this.validateName(other, address);
    if (wrongName !== null) return wrongName;
    if (own.clusterID !== other.clusterID && own.clusterID !== '' && other.clusterID !== '') {
      const text =
        `${other.id} at ${address} has data of another cluster, ${other.clusterID}; ${own.id} ` +
        `belongs to ${own.clusterID}, and both are cluster "${own.cluster}": keep the one that ` +
        'has your data, and run "npx quorate reset DIR" for the replicas of the other';
      return this.#report('there are two clusters of one name', text);
    }
    if (id === '' || id === other.id) return null;
    return new RaftError('ERR_WRONG_SERVER', `${address} should be ${id}, but is ${other.id}`);
  }

  #report(message: string, text: string): RaftError {
    const error = new RaftError('ERR_OTHER_CLUSTER', text);
    this.#log.error(message, this.#options.clock.monotonicMs(), { error }, message);
    return error;
  }
}
