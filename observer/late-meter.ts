import { hasMethod } from '../internal/shapes.ts';
import type { Meter } from '../raft/ports/metrics.ts';

/** A meter whose SDK may be installed or replaced while the node runs. */
export interface LateMeter extends Meter {
  /** The meter of the present SDK, or `silentMeter`. Called often, and never throws. */
  readonly installed: () => Meter;
}

/** True for a meter that has to be asked again. */
export function isLateMeter(meter: Meter): meter is LateMeter {
  return hasMethod(meter, 'installed');
}
