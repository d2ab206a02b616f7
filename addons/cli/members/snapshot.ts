import { cliCommand } from '../../../internal/shell-command.ts';
import { humanizeBytes, humanizeCount } from '../../../internal/text.ts';
import { isError } from '../../../internal/type-guards.ts';
import type { AdminStatus } from '../../admin/admin-status.ts';
import type { StatusResponses } from '../../admin/diagnosis/status-responses.ts';
import { TAKE_SNAPSHOT } from '../../admin/requests/backup.ts';
import type { Recipient } from '../connection.ts';
import { refusal } from '../terminal/exit.ts';
import type { Prompter } from './prompter.ts';
import type { Session } from './session.ts';
import { contactOf, statusOf } from './view.ts';

function selectTarget(
  survey: StatusResponses,
  address: string,
  id: string | undefined,
): [Recipient, AdminStatus] {
  const contact = contactOf(survey, address);
  if (id === undefined || id === contact.id) return [{ id: contact.id, address }, contact];
  const asked = survey.servers.find((server) => server.id === id);
  if (asked !== undefined) return [asked, statusOf(asked)];
  const names = contact.members.map((member) => member.id).join(', ');
  throw refusal(`expected one of the members ${names}, got ${id}`);
}

/** Runs `quorate snapshot` on member `id`, or by default on the server at the session's address. */
export async function snapshot(session: Session, prompter: Prompter, id?: string): Promise<void> {
  const [to, status] = selectTarget(await session.survey(), session.address, id);
  const what = 'will write its state to disk, then compact its log';
  const effect = status.snapshotWorkerFailure ? 'Writes may pause' : 'Writes continue';
  prompter.print(`${status.id} ${what}. ${effect}.`);
  await prompter.requireConfirmation(`Take a snapshot on ${status.id}?`);
  const taken = await session.send(to, TAKE_SNAPSHOT, status.clusterID);
  if (isError(taken))
    throw session.unknownOutcome(`${status.id} may still complete the snapshot`, taken);
  const size = `${humanizeBytes(taken.size)}, up to entry ${humanizeCount(taken.index)}`;
  if (!taken.isCheckpoint) return prompter.print(`done: ${status.id} has a snapshot of ${size}`);
  prompter.print(`done: ${status.id} has synced its database, and has a checkpoint of ${size}`);
  prompter.print(
    `A checkpoint is not a backup. To take one: ${cliCommand('backup', to.address, 'FILE')}`,
  );
}
