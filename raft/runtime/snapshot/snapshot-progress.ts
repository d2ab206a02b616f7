import type { LogFields, Logger } from '../../../internal/log/logger.ts';
import type { Clock, TimerHandle } from '../../../internal/time/clock.ts';

/** How often a long copy logs its progress. */
const INTERVAL_MS = 10_000;

/**
 * Logs the progress of a snapshot read every ten seconds, or once on completion if the read is
 * faster. Go: `snapshotRestoreMonitor`.
 */
export class SnapshotProgress {
  readonly #log: (message: string) => void;
  readonly #clock: Clock;
  readonly #message: string;
  readonly #sizeBytes: number;
  #readBytes = 0;
  #hasLogged = false;
  #timer: TimerHandle | null = null;

  /** @param message "snapshot restore progress" or "snapshot network transfer progress" */
  constructor(logger: Logger, clock: Clock, message: string, sizeBytes: number, fields: LogFields) {
    this.#log = (text) => logger.info({ ...fields, ...this.#progressFields() }, text);
    this.#clock = clock;
    this.#message = message;
    this.#sizeBytes = sizeBytes;
    this.#arm();
  }

  /** Bytes read so far. */
  get readBytes(): number {
    return this.#readBytes;
  }

  /** Adds to the bytes read. */
  count(bytes: number): void {
    this.#readBytes += bytes;
  }

  /** Stops logging progress. Call after success or failure. */
  end(): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (!this.#hasLogged) this.#logProgress();
  }

  #arm(): void {
    this.#timer = this.#clock.setTimer(INTERVAL_MS, () => {
      this.#logProgress();
      this.#arm();
    });
  }

  #logProgress(): void {
    this.#hasLogged = true;
    this.#log(this.#message);
  }

  #progressFields(): LogFields {
    const percent = this.#sizeBytes === 0 ? 100 : (100 * this.#readBytes) / this.#sizeBytes;
    return { 'read-bytes': this.#readBytes, 'percent-complete': `${percent.toFixed(2)}%` };
  }
}
