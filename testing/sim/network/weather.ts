/** The faults of a network: probabilities from 0 to 1, times in milliseconds. */
export interface NetworkWeather {
  /** The shortest delay of a message, in milliseconds. */
  readonly minDelayMs: number;
  /** The longest delay of a message, in milliseconds. */
  readonly maxDelayMs: number;
  /** Probability that a message is lost. */
  readonly drop: number;
  /** Probability that a request arrives two times. */
  readonly duplicate: number;
  /** Probability that a message takes ten times as long, and so is overtaken. */
  readonly straggle: number;
  /**
   * How delays are spread: evenly, mostly short with few long ones, or so that a few are as long as
   * all others together. Default: evenly.
   */
  readonly spread?: DelaySpread;
}

/** A distribution of delays. */
export type DelaySpread = 'even' | 'exponential' | 'heavy-tail';

/** A number from 0, of which 1 is the rough upper end, by one of the distributions. */
export function drawDelay(spread: DelaySpread, at: number): number {
  if (spread === 'exponential') return -Math.log(1 - at) / 3;
  if (spread === 'heavy-tail') return ((1 - at) ** (-1 / 1.3) - 1) / 4;
  return at;
}

/** No faults: for the liveness phase. */
export const CALM: NetworkWeather = Object.freeze({
  minDelayMs: 0.2,
  maxDelayMs: 2,
  drop: 0,
  duplicate: 0,
  straggle: 0,
});
