import type { pino } from 'pino';

export type { Logger as PinoLogger, LoggerOptions as PinoOptions } from 'pino';

/** The function that creates a pino logger. */
export type Pino = typeof pino;

/** Loads pino. Returns `undefined` on a platform where it cannot run. */
export function loadPino(): Pino | undefined;
