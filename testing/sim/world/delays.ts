/** A message arrives within this time, unless it is lost or its link stalls. */
export const MAX_DELAY_MS = 500;
/** The maximum duration of a link stall, in milliseconds. */
export const MAX_STALL_MS = 600;
/** A message arrives within this time, unless it is lost. */
export const MAX_LATENCY_MS = MAX_DELAY_MS + MAX_STALL_MS;
/** The extra latency of a stalled write. */
export const SLOW_WRITE_MS = 2_000;
/** The maximum duration of a fault, such as a process pause. */
export const MAX_FAULT_MS = 600;
/** The simulated nodes' `Config.diskTimeout`, which is the default. */
export const DISK_TIMEOUT_MS = 60_000;
