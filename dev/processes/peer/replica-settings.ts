import type { TLSCredentials } from '../../../transport/stream/tls-options.ts';

/** How a server of the drills starts. */
export interface Settings {
  /** What is wrong with its `apply`: it is slow, reads the clock, or throws for "poison". */
  readonly bug?: 'slow' | 'clock' | 'throws';
  readonly tls?: TLSCredentials;
}
