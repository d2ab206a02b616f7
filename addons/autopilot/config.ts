import { invalidConfig } from '../../internal/checks.ts';
import { checkDuration } from '../../internal/time/check-duration.ts';

/**
 * Autopilot's cleanup policy and health thresholds. Go: `Config`.
 *
 * Autopilot's durations, here and in its options, are at most 1 day, or 2^31 - 1 ms for no limit.
 *
 * @experimental
 */
export interface AutopilotConfig {
  /**
   * Whether to remove dead servers: those that the application does not report as alive and that do
   * not respond to the leader. Default: false.
   */
  readonly cleanupDeadServers: boolean;
  /** How long a healthy server may go without leader contact, in milliseconds. Default: 10,000. */
  readonly lastContactThreshold: number;
  /** How many entries a healthy server may be behind the leader. Default: 1000. */
  readonly maxTrailingLogs: number;
  /** The minimum number of voters that demotions and removals must leave. Default: 3. */
  readonly minQuorum: number;
  /** How long a server must stay healthy before promotion, in milliseconds. Default: 10,000. */
  readonly serverStabilizationTime: number;
}

const DEFAULTS: AutopilotConfig = {
  cleanupDeadServers: false,
  lastContactThreshold: 10_000,
  maxTrailingLogs: 1000,
  minQuorum: 3,
  serverStabilizationTime: 10_000,
};
const NUMBERS = [
  'lastContactThreshold',
  'maxTrailingLogs',
  'minQuorum',
  'serverStabilizationTime',
] as const;

/** Applies the defaults. Throws `ERR_INVALID_CONFIG` for a negative or non-numeric value. */
export function withDefaults(given: Partial<AutopilotConfig>): AutopilotConfig {
  const config = { ...DEFAULTS, ...given };
  for (const name of NUMBERS) {
    if (config[name] >= 0) continue;
    const text = `${name}: expected a non-negative number, got ${config[name]}`;
    throw invalidConfig(text);
  }
  checkDuration('lastContactThreshold', config.lastContactThreshold);
  checkDuration('serverStabilizationTime', config.serverStabilizationTime);
  return config;
}
