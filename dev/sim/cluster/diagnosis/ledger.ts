import { utf8ToString } from '../../../../internal/bytes.ts';
import type { Host } from '../machines.ts';
import type { Deployment } from './deployment.ts';

/** A write faster than this cannot have waited for an election or a timeout. */
export const PROMPT_MS = 500;
const CLIENT_PAUSE_MS = 1500;
const COMMAND = /<\d+>/g;

/** Returns the commands in a machine's log and snapshots. */
function commandsOn({ disk: { visible } }: Host): string[] {
  const parts = visible.snapshots.map(({ bytes }) => bytes);
  for (let index = visible.firstIndex; index <= visible.lastIndex; index += 1) {
    parts.push(visible.entry(index)?.data ?? new Uint8Array());
  }
  return parts.flatMap((bytes) => utf8ToString(bytes).match(COMMAND) ?? []);
}

/** Makes the writes of a run, and knows which of them the operator must not lose. */
export class Ledger {
  readonly #deployment: Deployment;
  readonly #acknowledged = new Set<string>();
  /** The acknowledged writes that a running server has held since the last fault, and which one. */
  readonly #owed = new Map<string, Host>();
  #commands = 0;

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
  }

  /** Starts a client that keeps writing. */
  startClient(): void {
    this.#writeOnLeaders(() => {});
    this.#deployment.world.scheduler.schedule(CLIENT_PAUSE_MS, () => this.startClient());
  }

  /** Keeps trying to write for up to `ms`. Returns true once a write is acknowledged. */
  async canWrite(ms: number): Promise<boolean> {
    let isDone = false;
    for (let waitedMs = 0; waitedMs < ms && !isDone; waitedMs += PROMPT_MS) {
      this.#writeOnLeaders(() => {
        isDone = true;
      });
      await this.#deployment.until(() => isDone, PROMPT_MS);
    }
    return isDone;
  }

  /** Call this before the operator acts, and never before a fault. */
  noteHeldWrites(): void {
    for (const host of this.#deployment.running) {
      for (const command of commandsOn(host)) {
        if (this.#acknowledged.has(command)) this.#owed.set(command, host);
      }
    }
  }

  /** Describes the owed writes that a server has not applied; `null` if it has them all. */
  missingOn({ id, running }: Host): string | null {
    const applied = new Set(running?.fsm.applied);
    const lost = [...this.#owed].filter(([command]) => !applied.has(command));
    const [first] = lost;
    if (first === undefined) return null;
    return `${id} lacks ${lost.length} of ${this.#owed.size} acknowledged writes, such as ${first[0]}, which ${first[1].id} held`;
  }

  /** A Go leader takes no forwarded writes, so clients go to the leader. */
  #writeOnLeaders(acknowledged: () => void): void {
    for (const { running: server, isLeader } of this.#deployment.hosts) {
      if (server === null || !isLeader) continue;
      this.#commands += 1;
      const command = `<${this.#commands}>`;
      server.process.deliver(0, async () => {
        if ((await server.apply(command, PROMPT_MS).error()) !== null) return;
        this.#acknowledged.add(command);
        acknowledged();
      });
    }
  }
}
