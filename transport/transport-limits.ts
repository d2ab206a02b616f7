/**
 * Limits on what a transport accepts. All transports use {@link TRANSPORT_LIMITS}; the simulator
 * uses smaller values so that short runs hit every limit.
 */
export interface TransportLimits {
  /** Maximum incoming connections. */
  readonly maxConnections: number;
  /** Maximum total bytes of incomplete messages. Queued requests have a separate, equal limit. */
  readonly maxBytes: number;
  /** Maximum requests queued for the node before connections block. */
  readonly maxWaiting: number;
  /** Maximum pending requests per connection. */
  readonly maxReadAhead: number;
  /** Maximum bytes of pending requests per connection. */
  readonly maxReadAheadBytes: number;
  /** Maximum unread bytes before a connection is paused. */
  readonly maxBufferedBytes: number;
  /** Overrides the per-minute limit on each warning, so the simulator can check all of them. */
  readonly maxWarnings?: number;
}

/** The limits of every transport outside the simulator. */
export const TRANSPORT_LIMITS: TransportLimits = Object.freeze({
  // Members need a few connections each. The stream layer may allow fewer.
  maxConnections: 512,
  maxBytes: 256 * 1024 * 1024,
  maxWaiting: 64,
  maxReadAhead: 64,
  maxReadAheadBytes: 4 * 1024 * 1024,
  maxBufferedBytes: 1024 * 1024,
});
