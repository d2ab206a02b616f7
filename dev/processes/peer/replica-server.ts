import { createServer } from 'node:http';
import { join } from 'node:path';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { ServerSuffrage } from '../../../raft/configuration.ts';
import { startReplica } from '../../../replica/index.ts';
import { Register } from '../../sim/replica/register.ts';

/** From the first of their ports to the first one for gossip. */
const GOSSIP_PORTS = 4;
const NAMES = ['a', 'b', 'c', 'd'];

/**
 * A replica of a `Register`, started with its name, the first of their ports and the directory for
 * their data. With "found" or "join" it knows no other replica, but one name for gossip. POST has a
 * command applied, GET gives all of them, one in each line, and GET /voters who votes.
 */
const [id = '', firstPort = '', directory = '', how] = process.argv.slice(2);
const port = Number(firstPort);
const number = NAMES.indexOf(id);

const peers = { a: `127.0.0.1:${port}`, b: `127.0.0.1:${port + 1}`, c: `127.0.0.1:${port + 2}` };
const discovering = {
  cluster: 'register',
  address: `127.0.0.1:${port + number}`,
  discover: {
    bind: `127.0.0.1:${port + GOSSIP_PORTS + number}`,
    seeds: [`localhost:${port + GOSSIP_PORTS}`],
    ...(how === 'found' && { expect: 3 }),
  },
};
const register = new Register();
const replica = await startReplica({
  id,
  ...(how === undefined ? { peers } : discovering),
  data: join(directory, id),
  machine: register,
});

function votersNow(): string {
  const { members } = replica.status();
  const voters = members.filter(({ suffrage }) => suffrage === ServerSuffrage.Voter);
  return voters.map((voter) => voter.id).join(' ');
}

const server = createServer(async (request, response) => {
  try {
    if (request.method === 'POST') {
      response.end(String(await replica.apply(await text(request))));
    } else if (request.url === '/voters') response.end(votersNow());
    else {
      await replica.sync();
      response.end(register.commands.join('\n'));
    }
  } catch (error) {
    response.writeHead(503).end(String(Object(error).code));
  }
});
server.listen(port + 1000 + number, '127.0.0.1');
process.once('SIGTERM', () => replica.close());
await replica.stopped;
process.exit();
