/** A message arrives within this time, unless it is lost or its link stalls. */
export const MAX_DELAY_MS = 500;
/** The longest time for which a link stalls, in milliseconds. */
export const MAX_STALL_MS = 600;
/** A message arrives within this time, unless it is lost. */
export const MAX_JOURNEY_MS = MAX_DELAY_MS + MAX_STALL_MS;
/** How much longer than another one a stalled write takes. */
export const SLOW_WRITE_MS = 2_000;
/** The longest time for which a fault lasts, such as the suspension of a process. */
export const MAX_FAULT_MS = 600;
