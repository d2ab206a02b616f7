import { randomBytes } from 'node:crypto';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { printable } from '../internal/log/printable.ts';
import {
  CLUSTER_ID_LENGTH,
  readRecoveryRequest,
  type StableStore,
  writeRecoveryRequest,
} from '../raft/ports/stable.ts';
import type { ConnectionFlags } from './connection.ts';
import { REMEDIES } from './findings.ts';
import { findPlaces, type Places } from './places.ts';
import { type Answer, validateRecovery } from './recovery-checks.ts';
import { askFormerMembers } from './survey/former-members.ts';
import { readSurvivor, type Stores, withStores } from './survivor.ts';
import { verify } from './verify.ts';

/** The flags of `quorate recover`. */
export interface RecoverFlags extends ConnectionFlags {
  readonly yes?: boolean;
  readonly cancel?: boolean;
}

const NEXT_STEPS = [
  'ok: at its next start, this server becomes the only member of a new cluster',
  'do: start this server. Then start the others with empty directories: replicas join by themselves; without startReplica, call addVoter() for each',
  'do: never start a server on the data of the old cluster again',
];

/** The person who runs the command. */
export interface Operator {
  tell(line: string): void;
  /** Reads one line; `null` if there is no terminal. */
  ask(question: string): Promise<string | null>;
}

const terminal: Operator = {
  tell: console.log,
  async ask(question) {
    if (!process.stdin.isTTY) return null;
    const lines = createInterface({ input: process.stdin, output: process.stdout });
    return new Promise<string>((resolve) => {
      lines.once('close', () => resolve(''));
      lines.question(question, resolve);
    }).finally(() => lines.close());
  },
};

function describe({ member: { id, address }, status }: Answer): string {
  if (status instanceof Error) return `${id} at ${address}: silent (${status.message})`;
  const data = `has entries up to ${status.lastIndex} of term ${status.lastTerm}`;
  return `${status.id} at ${address}: ${status.hasData ? data : 'runs without data'}`;
}

function refuse(operator: Operator, reason: string, code = 1): number {
  operator.tell(`refused: ${reason}`);
  return code;
}

/** Returns 0 if the operator says that the silent members are lost for good. */
async function confirm(operator: Operator, silent: readonly string[]): Promise<number> {
  const names = silent.map(printable).join(' ');
  operator.tell('A silent server may have newer writes, which will be lost.');
  operator.tell('If silent servers still run, there will be two clusters that take writes.');
  const typed = await operator.ask(`If they are lost for good, type their names (${names}): `);
  if (typed === null) return refuse(operator, `if these are lost for good, add --yes: ${names}`, 2);
  const words = (text: string) => (text.match(/[^\s,]+/g) ?? []).sort().join();
  return words(typed) === words(names) ? 0 : refuse(operator, `expected ${names}, got "${typed}"`);
}

async function cancel(operator: Operator, stable: StableStore): Promise<number> {
  const request = await readRecoveryRequest(stable);
  if (request === null) return refuse(operator, 'no recovery waits for a start here');
  await writeRecoveryRequest(stable, null);
  operator.tell('ok: the server starts as a member of its old cluster');
  return 0;
}

async function request(
  operator: Operator,
  places: Places,
  stores: Stores,
  flags: RecoverFlags,
): Promise<number> {
  const survivor = await readSurvivor(places, stores);
  const { id, lastIndex, lastTerm, writtenMs, members } = survivor;
  if (members.length === 0) return refuse(operator, 'this server has no data of a cluster');
  const time = writtenMs > 0 ? new Date(writtenMs).toISOString() : 'an unknown time';
  operator.tell(
    `${id || 'this server'}: last entry ${lastIndex} of term ${lastTerm}, from ${time}`,
  );
  const answers = await askFormerMembers(members, flags);
  const others = answers.filter(({ member }) => member.id !== id);
  for (const answer of others) operator.tell(describe(answer));
  const objection = validateRecovery(survivor, answers);
  if (objection !== null) return refuse(operator, objection);
  const heard = answers.flatMap(({ status }) => (status instanceof Error ? [] : [status.id]));
  const silent = others.map(({ member }) => member.id).filter((name) => !heard.includes(name));
  const code = flags.yes || silent.length === 0 ? 0 : await confirm(operator, silent);
  if (code !== 0) return code;
  const clusterID = randomBytes(CLUSTER_ID_LENGTH / 2).toString('hex');
  await writeRecoveryRequest(stores.stable, { clusterID, hasBegun: false });
  for (const line of NEXT_STEPS) operator.tell(line);
  return 0;
}

/**
 * `quorate recover DIR`: checks that a recovery is needed, and leaves a request for the next start,
 * which has the state machine. Returns the exit code.
 */
export async function recover(
  directory: string,
  flags: RecoverFlags = {},
  given = terminal,
): Promise<number> {
  const operator = { ...given, tell: (line: string) => given.tell(printable(line)) };
  const { lines } = await verify(directory);
  // A server starts in spite of damaged entries that a snapshot covers.
  if (lines.some((line) => line.startsWith('do: ') && !line.endsWith(REMEDIES.none))) {
    for (const line of lines) operator.tell(line);
    return refuse(operator, 'the data are damaged');
  }
  const places = await findPlaces(directory);
  return withStores(places, async (stores) => {
    if ((await readRecoveryRequest(stores.stable))?.hasBegun) {
      return refuse(operator, 'a recovery has begun here: start the server to complete it');
    }
    return flags.cancel
      ? cancel(operator, stores.stable)
      : request(operator, places, stores, flags);
  });
}
