import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { PeerProcess } from '../../processes/cluster/peer-process.ts';
import { freeAddress } from '../../processes/cluster/ports.ts';
import { waitFor } from '../../processes/cluster/wait.ts';
import type { ServerOptions } from '../service/server.ts';
import { SERVER } from './build-release.ts';

/** A build of the package. */
export interface Build {
  readonly name: string;
  readonly root: string;
}

/** A member's applied state. Raft nodes report only `lines`. */
export interface State {
  readonly lines: readonly string[];
  readonly memory?: readonly { readonly key: string }[];
  readonly disk?: readonly { readonly key: string }[];
  /** Whether the lock that the diskless worker should hold was available. */
  readonly isFree?: boolean;
}

/** Exceeds `trailingLogs`, so a member that misses this many writes can need a snapshot. */
const WRITES = 8;
const PAUSE_MS = 100;

/** A cluster of test server processes, each under a continuous write load. */
export class UpgradeCluster {
  /** The acknowledged writes. Each starts with the ID of the member that submitted it. */
  readonly acknowledged: string[] = [];
  readonly #directory: string;
  readonly #kinds: Readonly<Record<string, ServerOptions['kind']>>;
  readonly #peers: Record<string, string> = {};
  readonly #running = new Map<string, PeerProcess>();
  /** Rejects when a member exits unexpectedly. */
  readonly #failure: Promise<never>;
  #fail: (error: Error) => void = () => {};
  #isWriting = true;
  #written = 0;

  constructor(directory: string, kinds: Readonly<Record<string, ServerOptions['kind']>>) {
    this.#directory = directory;
    this.#kinds = kinds;
    this.#failure = new Promise((_, reject) => {
      this.#fail = reject;
    });
    this.#failure.catch(() => {});
  }

  async startAll(build: Build): Promise<void> {
    const ids = Object.keys(this.#kinds);
    for (const id of ids) if (this.#kinds[id] !== 'holder') this.#peers[id] = await freeAddress();
    const started = ids.map((id) => this.#start(id, build));
    const first = ids.find((id) => this.#kinds[id] === 'replica');
    await Promise.all([...started, first && this.#request(first, 'init')]);
  }

  /** Restarts a member on the given build and transfers leadership to it. */
  async roll(id: string, build: Build, needsSnapshot: boolean): Promise<void> {
    await this.#stop(id);
    await this.#waitForWrites('');
    if (needsSnapshot) await this.#compact();
    const member = await this.#start(id, build);
    const hasInstalled = async () => member.log.includes('Installed remote snapshot');
    if (needsSnapshot) await this.#until(`${id} to install a snapshot`, hasInstalled);
    await this.#until(`${id} to lead`, async () => {
      const leader = String(await this.#request(id, 'leader'));
      if (leader !== id) await this.#request(leader, 'transfer', id);
      return leader === id;
    });
    // A Raft node accepts writes only while it is the leader.
    for (const writer of this.#kinds[id] === 'replica' ? this.#running.keys() : [id]) {
      await this.#waitForWrites(`${writer} `);
    }
    // Make the next restart read both a snapshot and later entries written by this build.
    await this.#snapshotAll();
    await this.#waitForWrites('');
  }

  /** Returns each member's state once it has applied all writes acknowledged before this call. */
  states(): Promise<State[]> {
    const last = this.acknowledged.at(-1) ?? '';
    const stateOf = (id: string) =>
      this.#until(`${id} to apply "${last}"`, async () => {
        const state: State = Object(await this.#request(id, 'state'));
        return state.lines.includes(last) && state;
      });
    return Promise.all([...this.#running.keys()].map(stateOf));
  }

  /** Stops the write load. In-flight writes may still be applied. */
  stopWriting(): void {
    this.#isWriting = false;
  }

  #spawn(id: string, { root }: Build): PeerProcess {
    const options = { id, kind: this.#kinds[id], peers: this.#peers };
    const text = JSON.stringify({ ...options, data: join(this.#directory, id) });
    return new PeerProcess([process.execPath, join(root, SERVER), text]);
  }

  async #start(id: string, build: Build): Promise<PeerProcess> {
    const { name } = build;
    const member = this.#spawn(id, build);
    this.#running.set(id, member);
    void member.exited.then((code) => {
      if (code === 0 && this.#running.get(id) !== member) return;
      this.#fail(new Error(`${id} exited while running ${name}:\n${member.log.slice(-3000)}`));
    });
    await this.#until(`${id} to be ready with ${name}`, () => this.#request(id, 'isReady'));
    void this.#keepWriting(id, member);
    return member;
  }

  async #stop(id: string): Promise<void> {
    const member = this.#running.get(id);
    this.#running.delete(id);
    if (member === undefined) return;
    member.closeInput();
    await this.#until(`${id} to close`, async () => member.hasExited);
  }

  async #keepWriting(id: string, member: PeerProcess): Promise<void> {
    while (this.#isWriting && this.#running.get(id) === member && !member.hasExited) {
      this.#written += 1;
      const text = `${id} ${this.#written}`;
      // A failed write has an unknown outcome and is not retried.
      await member.request('write', { text }).then(() => this.acknowledged.push(text), String);
      await sleep(PAUSE_MS);
    }
  }

  /** Waits for further acknowledged writes that start with `prefix`. */
  async #waitForWrites(prefix: string): Promise<void> {
    const { length } = this.acknowledged;
    const count = () => this.acknowledged.slice(length).filter((one) => one.startsWith(prefix));
    const wanted = prefix === '' ? WRITES : 1;
    await this.#until(`writes of "${prefix}..."`, async () => count().length >= wanted);
  }

  async #snapshotAll(): Promise<void> {
    const take = (id: string) => this.#request(id, 'snapshot').then(() => true);
    const ids = [...this.#running.keys()];
    await Promise.all(ids.map((id) => this.#until(`a snapshot of ${id}`, () => take(id))));
  }

  /**
   * Compacts away the entries that a stopped member lacks. Retries while the leader retains them.
   */
  async #compact(): Promise<void> {
    for (const [id, member] of this.#running) {
      if (this.#kinds[id] === 'holder') continue;
      const missedIndex = Number(await this.#request(id, 'lastIndex'));
      await this.#until(`${id} to compact its log beyond ${missedIndex}`, async () => {
        await this.#request(id, 'snapshot');
        const compacted = [...member.log.matchAll(/compacting logs: from=\d+ to=(\d+)/g)];
        return Number(compacted.at(-1)?.[1]) > missedIndex;
      });
    }
  }

  async #request(id: string, op: string, text = ''): Promise<unknown> {
    const member = this.#running.get(id);
    if (member === undefined) throw new Error(`expected a running member, got "${id}"`);
    return (await member.request(op, { text })).value;
  }

  #until<T>(what: string, poll: () => Promise<T | undefined | false>): Promise<T> {
    return Promise.race([this.#failure, waitFor(what, poll)]);
  }
}
