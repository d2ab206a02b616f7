import { isNewGo } from '../../fixtures/tier.ts';
import { Program } from './program.ts';

/** Which implementation a node runs; the last two are hashicorp/raft v1.6.1 and v1.8.0. */
export type Kind = 'go' | 'ts' | 'old-go' | 'new-go';

const GO_PEER = 'dev/interop/go/bin/peer';
const REQUEST_LIMIT_MS = 120_000;
/** The benchmark starts nodes on long logs. */
const START_LIMIT_MS = 600_000;

/** The command that starts the server program. */
export function peerCommand(kind: Kind): string[] {
  if (kind === 'new-go' || (kind === 'go' && isNewGo)) return [`${GO_PEER}-v18`];
  if (kind === 'go') return [GO_PEER];
  if (kind === 'old-go') return [`${GO_PEER}-before17`];
  return [process.execPath, 'dist/dev/processes/peer/main.js'];
}

/** A reply, or an event. */
export interface Line {
  readonly [field: string]: unknown;
  readonly id?: unknown;
  readonly ok?: unknown;
  readonly error?: unknown;
  readonly event?: unknown;
  readonly state?: unknown;
  readonly response?: unknown;
  readonly value?: unknown;
}

/** A number that a peer must have told. @throws Error when it has not */
export function numberIn(line: Line, field: string): number {
  const value = line[field];
  if (typeof value === 'number') return value;
  throw new Error(`expected a number called ${field} in ${JSON.stringify(line)}`);
}

/** A program that takes requests as lines of JSON, and answers with such lines. */
export class PeerProcess extends Program {
  /** Every event it has printed. */
  readonly events: Line[] = [];
  /** Those who wait for the reply with this id, or for the event with this name. */
  readonly #waiting = new Map<unknown, (outcome: Line | Error) => void>();
  #nextID = 0;
  #partialLine = '';

  constructor(command: readonly string[]) {
    super(command);
    void this.ended.then(() => this.#rejectAll());
  }

  /** Resolves with the ready event; rejects with the log when it ends before. */
  async ready(): Promise<Line> {
    return (
      this.events.find(({ event }) => event === 'ready') ??
      this.#expect('ready', 'its start', START_LIMIT_MS)
    );
  }

  /** Asks and resolves with the reply; rejects with the text of its error. */
  async ask(op: string, fields: object = {}, limitMs = REQUEST_LIMIT_MS): Promise<Line> {
    this.#nextID += 1;
    this.child.stdin.write(`${JSON.stringify({ id: this.#nextID, op, ...fields })}\n`);
    const reply = await this.#expect(this.#nextID, op, limitMs);
    if (reply.ok !== true) throw new Error(String(reply.error));
    return reply;
  }

  /** Sends a line that cannot be answered under an id; resolves with what it gets. */
  send(line: string): Promise<Line> {
    this.child.stdin.write(`${line}\n`);
    return this.#expect(null, line);
  }

  /** Ends its input, after which it shuts down. */
  closeInput(): void {
    this.child.stdin.end();
  }

  /** Lines that are no JSON objects stay in `output`: the examples print such lines. */
  protected override takeOutput(text: string): void {
    const [first = '', ...more] = text.split('\n');
    const lines = [this.#partialLine + first, ...more];
    this.#partialLine = lines.pop() ?? '';
    for (const line of lines) {
      if (line.startsWith('{')) this.#take(JSON.parse(line));
      else super.takeOutput(`${line}\n`);
    }
  }

  protected takeEvent(event: Line): void {
    this.events.push(event);
  }

  #take(line: Line): void {
    if (line.event !== undefined) this.takeEvent(line);
    this.#waiting.get(line.event ?? line.id)?.(line);
  }

  #expect(key: unknown, what: string, limitMs = REQUEST_LIMIT_MS): Promise<Line> {
    return new Promise((resolve, reject) => {
      const settle = (outcome: Line | Error): void => {
        clearTimeout(timer);
        this.#waiting.delete(key);
        if (outcome instanceof Error) reject(outcome);
        else resolve(outcome);
      };
      const expire = () => settle(new Error(`${what} was not answered in ${limitMs} ms`));
      const timer = setTimeout(expire, limitMs);
      this.#waiting.set(key, settle);
      if (this.hasEnded) this.#rejectAll();
    });
  }

  #rejectAll(): void {
    const error = new Error(`the peer has ended: ${this.log}`);
    for (const settle of this.#waiting.values()) settle(error);
  }
}
