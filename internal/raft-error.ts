/**
 * An error of this library. Compare the exported constants by identity, as in Go, or match the
 * stable `code`. The texts are hashicorp's, so alerts on logs keep working. `cause` has the
 * underlying error, if any.
 */
export class RaftError extends Error {
  /** Always "RaftError". */
  override readonly name = 'RaftError';
  /** Stable and documented, unlike the message. */
  readonly code: string;

  /**
   * @param code stable, such as "ERR_NOT_LEADER"
   * @param message what was expected and what happened
   * @param options the `cause`, if another error was the reason
   */
  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
