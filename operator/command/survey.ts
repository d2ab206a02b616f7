import type { ServerAddress } from '../../raft/configuration.ts';
import type { Asked, Survey } from '../verdict/survey.ts';
import type { Connection, Recipient } from './connection.ts';
import { askServer } from './survey/ask-server.ts';

/** Servers that one survey asks: answers could name ever new ones. */
const MAX_SERVERS = 1024;

function membersOf({ answer }: Asked): readonly Recipient[] {
  return answer.kind === 'status' ? answer.status.members : [];
}

/** The id of a server of which only the address was known. */
function idOf({ address, answer }: Asked, members: readonly Recipient[]): string {
  if (answer.kind === 'status') return answer.status.id;
  const named = members.find((member) => member.address === address)?.id;
  return named ?? (answer.kind === 'raft' ? answer.id : '');
}

/**
 * Asks the server at `address`, and then at once all members that any answer names. If it names
 * none, the members of the last survey on this connection are asked, so that a watcher outlasts it.
 */
export async function survey(connection: Connection, address: string): Promise<Survey> {
  const timeMs = Date.now();
  const { routes } = connection;
  const first = await askServer(connection, { id: '', address });
  const asked = new Map<ServerAddress, Asked | null>();
  const own = first.answer.kind === 'status' ? first.answer.status : null;
  const isFirst = (member: Recipient): boolean =>
    member.address === address || (member.id === own?.id && member.address === own.address);
  const ask = async (member: Recipient): Promise<void> => {
    if (isFirst(member) || asked.has(member.address) || asked.size >= MAX_SERVERS) return;
    asked.set(member.address, null);
    const server = await askServer(connection, member);
    asked.set(member.address, server);
    await Promise.all(membersOf(server).map(ask));
  };
  const named = membersOf(first);
  await Promise.all((named.length > 0 ? named : routes.members).map(ask));
  const others = [...asked.values()].filter((server) => server !== null);
  const members = [first, ...others].flatMap(membersOf);
  if (members.length > 0) routes.members = members;
  return { timeMs, servers: [{ ...first, id: idOf(first, routes.members) }, ...others] };
}
