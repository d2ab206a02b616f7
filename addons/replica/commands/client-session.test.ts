import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../internal/bytes.ts';
import { seededRandom } from '../../../internal/random.ts';
import { REPLICA_LIMITS } from '../replica-limits.ts';
import {
  ClientSession,
  type Command,
  type CommandOutcome,
  type SessionEffect,
  type SessionInput,
} from './client-session.ts';
import { decodeEntry, encodeEntry, type SessionEntry } from './entry.ts';
import { SessionTable } from './session-table.ts';

const commandOf = (text: string): Command => ({ machine: '', data: utf8(text) });

/** A client session, plus a stub of the notifications from its replica's state machine. */
class Process {
  readonly session: ClientSession;
  readonly table: SessionTable;
  readonly outcomes = new Map<Command, CommandOutcome>();
  readonly applied: string[] = [];
  sent: SessionEntry[] = [];
  attempt = 0;
  waitMs: number | null = null;

  constructor(table = new SessionTable(), seed = 1) {
    this.table = table;
    this.session = new ClientSession(
      'a',
      { supportedVersions: [], versionOf: () => 1 },
      seededRandom(seed),
    );
  }

  step(input: SessionInput): void {
    for (const effect of this.session.step(input)) this.#perform(effect);
  }

  /** Returns and clears the sent entries. */
  take(): SessionEntry[] {
    return this.sent.splice(0);
  }

  /** Simulates committing and applying an entry. */
  commit(entry: SessionEntry): void {
    const read = decodeEntry(encodeEntry(entry));
    if (read.kind !== 'open' && !('session' in read)) throw new Error('expected a session');
    if (read.kind === 'open') {
      this.table.open(read);
      this.notifySession(read.session);
    } else if (!this.table.accept(read)) this.notifySession(null);
    else {
      if (read.kind === 'command') this.applied.push(new TextDecoder().decode(read.data));
      const outcome: CommandOutcome = { kind: 'applied', response: this.applied.length };
      this.step({ kind: 'accepted', entry: read, outcome });
    }
  }

  notifySession(opened: string | null): void {
    this.step({ kind: 'session', session: this.table.get('a'), opened });
  }

  #perform(effect: SessionEffect): void {
    if (effect.kind === 'settle') this.outcomes.set(effect.command, effect.outcome);
    else if (effect.kind === 'wait') this.waitMs = effect.delayMs;
    else {
      this.attempt = effect.attempt;
      this.sent.push(...effect.entries);
    }
  }
}

/** Creates a process that has opened its session and sent `texts`. */
function sending(...texts: string[]) {
  const process = new Process();
  process.step({ kind: 'resend' });
  for (const entry of process.take()) process.commit(entry);
  const commands = texts.map(commandOf);
  for (const command of commands) process.step({ kind: 'submit', command });
  return { process, commands };
}

const numbersOf = (entries: readonly SessionEntry[]) =>
  entries.map((entry) => `${entry.kind} ${entry.kind === 'open' ? '' : entry.number}`);

describe('a busy leader', () => {
  const busy = (entry: SessionEntry | undefined): SessionInput => {
    if (entry?.kind !== 'command') throw new Error('expected a command');
    return { kind: 'busy', entry };
  };

  it('receives only the rejected commands again, followed by new ones', () => {
    const { process } = sending('1', '2', '3');
    const [, second, third] = process.take();
    process.step(busy(third));
    process.step(busy(second));
    process.step({ kind: 'submit', command: commandOf('4') });
    expect(process.take()).toEqual([]);
    process.step({ kind: 'retry' });
    expect(numbersOf(process.take())).toEqual(['command 2', 'command 3', 'command 4']);
    process.step(busy(third)); // A late response to the first copy.
    process.step({ kind: 'retry' });
    expect(process.take()).toEqual([]);
  });

  it('receives the rest of a batch again if an earlier copy of the rejected command applies', () => {
    const { process } = sending('1');
    const [original] = process.take();
    if (original === undefined) throw new Error('expected an entry');
    process.step({ kind: 'failed', attempt: process.attempt });
    process.step({ kind: 'submit', command: commandOf('2') });
    process.step({ kind: 'retry' });
    const [copy] = process.take();
    process.commit(original);
    process.step(busy(copy)); // The leader dropped command 2 as well.
    process.step({ kind: 'retry' });
    expect(numbersOf(process.take())).toEqual(['command 2']);
  });

  it('receives everything again if the commands that it accepted fail', () => {
    const { process } = sending('1', '2');
    const { attempt } = process;
    process.step(busy(process.take()[1]));
    process.step({ kind: 'retry' });
    process.take();
    process.step({ kind: 'failed', attempt });
    process.step({ kind: 'retry' });
    expect(numbersOf(process.take())).toEqual(['command 1', 'command 2']);
  });
});

describe('ClientSession commands', () => {
  it('are sent immediately and in order, and resent from the oldest after a failure', () => {
    const { process, commands } = sending('1', '2', '3');
    const first = process.take();
    expect(numbersOf(first)).toEqual(['command 1', 'command 2', 'command 3']);
    for (const entry of first.slice(1)) process.commit(entry); // they have overtaken the first
    expect(process.applied).toEqual([]);
    const { attempt } = process;
    process.step({ kind: 'failed', attempt });
    process.step({ kind: 'failed', attempt });
    expect(process.waitMs).toBe(10);
    expect(process.take()).toEqual([]);
    process.step({ kind: 'retry' });
    const again = process.take();
    expect(again).toEqual(first);
    for (const entry of [...again, ...first]) process.commit(entry);
    expect(process.applied).toEqual(['1', '2', '3']);
    expect(commands.map((command) => process.outcomes.get(command))).toEqual([
      { kind: 'applied', response: 1 },
      { kind: 'applied', response: 2 },
      { kind: 'applied', response: 3 },
    ]);
  });

  it('are replaced by a no-op when abandoned, so a delayed copy is never applied', () => {
    const { process, commands } = sending('1', '2');
    const delayed = process.take();
    for (const command of commands.slice(0, 1)) process.step({ kind: 'abandon', command });
    expect([...process.outcomes.values()]).toEqual([{ kind: 'unknown' }]);
    process.step({ kind: 'resend' });
    const again = process.take();
    expect(numbersOf(again)).toEqual(['nothing 1', 'command 2']);
    for (const entry of [...again, ...delayed]) process.commit(entry);
    expect(process.applied).toEqual(['2']);
  });

  it('are reported as not applied when abandoned before being sent', () => {
    const process = new Process();
    const command = commandOf('1');
    process.step({ kind: 'submit', command });
    process.step({ kind: 'abandon', command });
    expect(process.outcomes.get(command)).toEqual({ kind: 'not-applied', error: null });
    for (const entry of process.take()) process.commit(entry);
    expect(process.take()).toEqual([]);
  });

  it("fail with the leader's rejection, unless a previous leader already appended them", () => {
    const error = new Error('too large');
    for (const isTaken of [true, false]) {
      const { process, commands } = sending('1', '2');
      const delayed = process.take();
      process.step({ kind: 'refused', attempt: process.attempt, number: 1, error });
      const again = process.take();
      expect(numbersOf(again)).toEqual(['nothing 1', 'command 2']);
      for (const entry of isTaken ? [...delayed, ...again] : [...again, ...delayed]) {
        process.commit(entry);
      }
      const [first] = commands.map((command) => process.outcomes.get(command));
      expect(first).toEqual(
        isTaken ? { kind: 'applied', response: 1 } : { kind: 'not-applied', error },
      );
    }
  });

  it('are queued when the in-flight limit is reached', () => {
    const texts = Array.from({ length: REPLICA_LIMITS.inFlightCommands + 1 }, (_, i) => `${i}`);
    const { process } = sending(...texts);
    const sent = process.take();
    expect(sent).toHaveLength(REPLICA_LIMITS.inFlightCommands);
    for (const entry of sent.slice(0, 1)) process.commit(entry);
    expect(process.take()).toHaveLength(1);
  });

  it('are rejected once 256 MiB are queued', () => {
    const process = new Process();
    const data = new Uint8Array(64 * 1024 * 1024);
    const commands = Array.from({ length: 5 }, () => ({ machine: '', data }));
    for (const command of commands) process.step({ kind: 'submit', command });
    const error = expect.objectContaining({ code: 'ERR_RESOURCE_EXHAUSTED' });
    expect([...process.outcomes]).toEqual([[commands[4], { kind: 'not-applied', error }]]);
    for (const command of commands) process.step({ kind: 'abandon', command });
    process.step({ kind: 'submit', command: commandOf('next') });
    expect(process.outcomes.size).toBe(5);
  });
});

describe('ClientSession', () => {
  it('replaces the previous session, whose delayed commands are never applied', () => {
    const { process: old } = sending('old');
    const delayed = old.take();
    const process = new Process(old.table, 2);
    process.step({ kind: 'resend' });
    const [first] = process.take();
    if (first === undefined) throw new Error('expected an entry');
    process.commit(first); // it does not name the session that it replaces
    const [second] = process.take();
    if (second === undefined) throw new Error('expected another entry');
    process.commit(second);
    for (const entry of [first, ...delayed]) process.commit(entry);
    expect(process.applied).toEqual([]);
    process.step({ kind: 'submit', command: commandOf('new') });
    for (const entry of process.take()) process.commit(entry);
    expect(process.applied).toEqual(['new']);
  });

  it('reopens when a snapshot hides the result of its open entry', () => {
    const process = new Process();
    process.table.open({ kind: 'open', server: 'a', session: 'old', replaces: '', machines: [] });
    process.step({ kind: 'resend' });
    const [refused] = process.take();
    if (refused?.kind !== 'open') throw new Error('expected to open a session');
    process.table.open(refused); // in the snapshot
    process.notifySession(null);
    expect(process.take()).toEqual([]);
    process.step({ kind: 'resend' });
    expect(process.take()).toMatchObject([{ kind: 'open', replaces: 'old' }]);
  });

  it('reports in-flight commands as unknown, without resending, when the session is lost', () => {
    const { process, commands } = sending('1');
    process.take();
    process.table.replace([]);
    process.notifySession(null);
    expect(commands.map((command) => process.outcomes.get(command))).toEqual([{ kind: 'unknown' }]);
    expect(numbersOf(process.take())).toEqual(['open ']);
  });

  it('never returns the response to a command sent by a clone of the process', () => {
    const { process: original } = sending();
    const copy = new Process(original.table, 1);
    copy.step({ kind: 'resend' });
    copy.take();
    copy.notifySession(null);
    const mine = commandOf('mine');
    const other = commandOf('other');
    original.step({ kind: 'submit', command: other });
    copy.step({ kind: 'submit', command: mine });
    for (const entry of original.take()) copy.commit(entry);
    expect(copy.outcomes.get(mine)).toEqual({ kind: 'unknown' });
  });

  it('reports an unknown outcome for commands covered by an installed snapshot', () => {
    const { process, commands } = sending('1', '2');
    const session = process.table.get('a');
    if (session === undefined) throw new Error('expected a session');
    const sent = process.take();
    process.table.replace([['a', { ...session, next: 2 }]]);
    process.notifySession(null);
    for (const entry of sent) process.commit(entry);
    expect(commands.map((command) => process.outcomes.get(command)?.kind)).toEqual([
      'unknown',
      'applied',
    ]);
  });
});
