import { type History, type JournalRequest, NEVER, type Step, type Write } from './history.ts';

/** The outcomes of a command that its state machine has answered. */
export const ANSWERED = ['ok', 'ERR_JOURNAL', 'ERR_OTHER_VALUE'];

/** A write, and the step that applied it. */
export interface Applied {
  readonly write: Write;
  readonly step: Step;
}

/** The writes that were applied, in the order of the log. */
export function appliedWrites({ steps, writes }: History): Applied[] {
  const byCommand = new Map<string | null, Write>(writes.map((write) => [write.command, write]));
  return steps.flatMap((step) => {
    const write = byCommand.get(step.command);
    return write === undefined ? [] : [{ write, step }];
  });
}

/** Those of the journal, each with the line that it appends. */
export function journalOf(history: History): (Applied & JournalRequest & { line: string })[] {
  return appliedWrites(history).flatMap(({ write, step }) => {
    if ('changes' in write.request) return [];
    return [{ write, step, ...write.request, line: `${write.id}@${step.version}` }];
  });
}

export function* exactlyOnce({ steps, writes }: History): Iterable<string> {
  const unapplied = new Map(writes.map((write) => [write.command, write]));
  for (const { command, index } of steps) {
    if (command === null || unapplied.delete(command)) continue;
    yield `entry ${index} applies ${command}, which was applied before or never given`;
  }
  for (const { id, outcome } of unapplied.values()) {
    if (ANSWERED.includes(outcome)) yield `${id} was answered, but never applied`;
  }
}

export function* notApplied(history: History): Iterable<string> {
  for (const { write, step } of appliedWrites(history)) {
    if (write.outcome !== 'ERR_NOT_APPLIED' && write.outcome !== 'ERR_INVALID_ARGUMENT') continue;
    yield `${write.id} got ${write.outcome}, but entry ${step.index} applies it`;
  }
}

export function* callOrder(history: History): Iterable<string> {
  const last = new Map<Write['life'], Write>();
  for (const { write } of appliedWrites(history)) {
    const before = last.get(write.life);
    if (before && before.calledAt > write.calledAt) yield `${before.id} overtook ${write.id}`;
    last.set(write.life, write);
  }
}

export function* ownAnswer(history: History): Iterable<string> {
  const lines: string[] = [];
  for (const { write, line, returnsError } of journalOf(history)) {
    lines.push(line);
    if (!ANSWERED.includes(write.outcome)) continue;
    const expected = returnsError ? 'ERR_JOURNAL' : lines.join(' ');
    const got = write.outcome === 'ok' ? write.result : write.outcome;
    if (got !== expected) yield `${write.id} was answered with "${got}", not "${expected}"`;
  }
}

export function* versionInForce(history: History): Iterable<string> {
  let before: Step | null = null;
  for (const { write, step, onlyVersion } of journalOf(history)) {
    const { version, index } = step;
    if ((onlyVersion ?? version) !== version) yield `${write.id} was applied under ${version}`;
    if (version < (before?.version ?? 0)) yield `the version falls to ${version} at ${index}`;
    if (version > (before?.version ?? 0)) {
      // For the first command, only those count that have announced their code.
      const voters = history.voters.filter((id) => before !== null || wasReady(history, id, step));
      const behind = voters.find((id) => !mayHaveAnnounced(history, id, before, step));
      if (behind !== undefined) yield `the version is ${version} at ${index}, without ${behind}`;
    }
    before = step;
  }
  const last = history.reads.filter(({ after }) => after === 'end');
  const lowestCode = Math.min(...last.map(({ life }) => life.code));
  for (const { life, version } of last) {
    if (version !== lowestCode) yield `${life.id} ends with ${version}, all have ${lowestCode}`;
  }
}

function wasReady({ lives }: History, id: string, { seenAt }: Step): boolean {
  return lives.some((life) => life.id === id && life.readyAt < seenAt);
}

/**
 * True if a process of this replica with the version of `step` may have been its newest one between
 * two steps. A process has replaced those before it when one of its commands is applied.
 */
function mayHaveAnnounced(history: History, id: string, before: Step | null, step: Step): boolean {
  const known = appliedWrites(history).filter((applied) => {
    return applied.write.life.id === id && applied.step.index <= (before?.index ?? 0);
  });
  const newestAt = known.at(-1)?.write.life.startedAt ?? -NEVER;
  return history.lives.some((life) => {
    const isBetween = newestAt <= life.startedAt && life.startedAt < step.seenAt;
    return life.id === id && isBetween && life.code >= step.version;
  });
}

export function* olderCodeStops({ lives, reads }: History): Iterable<string> {
  const inForce = Math.max(0, ...reads.map(({ version }) => version));
  for (const { id, code, highestVersion, failure } of lives) {
    if (highestVersion > code) yield `${id} ran code ${code} under version ${highestVersion}`;
    if (failure === 'ERR_MACHINE_VERSION' && code >= inForce) {
      yield `${id} stopped with code ${code}, but the version never passed ${inForce}`;
    }
  }
}
