/**
 * Why a packet or stream was rejected or could not be written, or a call failed.
 *
 * @experimental
 */
export type GossipErrorCode =
  | 'ERR_GOSSIP_MALFORMED'
  | 'ERR_GOSSIP_CLOSED'
  | 'ERR_GOSSIP_CONFIG'
  | 'ERR_GOSSIP_DECRYPT'
  | 'ERR_GOSSIP_JOIN'
  | 'ERR_GOSSIP_KEY'
  | 'ERR_GOSSIP_LABEL_MISMATCH'
  | 'ERR_GOSSIP_TOO_LARGE';

/**
 * An error from the gossip module. Match on `code` rather than on the message.
 *
 * @experimental
 */
export class GossipError extends Error {
  /** Always "GossipError". */
  override readonly name = 'GossipError';
  /** The stable, documented error code. */
  readonly code: GossipErrorCode;

  /**
   * @param code the error code, such as "ERR_GOSSIP_DECRYPT"
   * @param message what went wrong
   * @param options the underlying `cause`, if any
   */
  constructor(code: GossipErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** Creates the error for input that is not a valid memberlist message. */
export function malformed(message: string, options?: ErrorOptions): GossipError {
  return new GossipError('ERR_GOSSIP_MALFORMED', message, options);
}
