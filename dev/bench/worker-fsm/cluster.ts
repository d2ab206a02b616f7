import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freeAddress } from '../../processes/cluster/ports.ts';
import type { Operations } from './server.ts';

/** Where the FSM runs. */
export type Placement = 'inline' | 'worker';

/** A running `server.ts`. */
class ServerProcess {
  readonly member: { readonly id: string; readonly address: string };
  readonly #child: ChildProcess;
  #calls = 0;

  constructor(member: ServerProcess['member'], child: ChildProcess) {
    this.member = member;
    this.#child = child;
  }

  call<Name extends keyof Operations>(
    name: Name,
    ...[argument]: Parameters<Operations[Name]>
  ): Promise<Awaited<ReturnType<Operations[Name]>>> {
    this.#calls += 1;
    const id = this.#calls;
    this.#child.send([id, name, argument]);
    return new Promise((resolve, reject) => {
      const onExit = (): void => reject(new Error(`${this.member.id} exited during ${name}`));
      const onMessage = (reply: { id: number; result: never; error?: string }): void => {
        if (reply.id !== id) return;
        this.#child.off('message', onMessage).off('exit', onExit);
        if (reply.error === undefined) resolve(reply.result);
        else reject(new Error(`${name}: ${reply.error}`));
      };
      this.#child.on('message', onMessage).on('exit', onExit);
    });
  }

  async kill(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
  }
}

/** The processes of one measurement. */
export interface Cluster {
  readonly leader: ServerProcess;
  /** Three servers, of which the last is not a member yet if there are two voters. */
  readonly servers: readonly ServerProcess[];
  /** Returns how many terms have begun since the first election. */
  countElections(): Promise<number>;
}

async function startServer(id: string, directory: string, placement: Placement) {
  const address = await freeAddress();
  const parameters = [id, address, join(directory, id), placement];
  const child = fork(new URL('./server.js', import.meta.url), parameters);
  const [first] = await Promise.race([once(child, 'message'), once(child, 'exit')]);
  if (first !== 'ready') throw new Error(`${id} did not start`);
  return new ServerProcess({ id, address }, child);
}

async function waitForLeader(servers: readonly ServerProcess[]): Promise<ServerProcess> {
  for (;;) {
    for (const server of servers) if ((await server.call('status')).isLeader) return server;
    await sleep(50);
  }
}

/** Runs `measure` on a new cluster with the default timeouts. */
export async function withCluster<T>(
  { placement, voters = 3 }: { readonly placement: Placement; readonly voters?: number },
  measure: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-worker-fsm-'));
  const servers: ServerProcess[] = [];
  try {
    for (const id of ['a', 'b', 'c']) servers.push(await startServer(id, directory, placement));
    const members = servers.slice(0, voters).map(({ member }) => member);
    await servers[0]?.call('bootstrap', members);
    const leader = await waitForLeader(servers);
    await leader.call('apply', {});
    const { term } = await leader.call('status');
    const countElections = async (): Promise<number> => {
      const statuses = await Promise.all(servers.map((server) => server.call('status')));
      return Math.max(...statuses.map((status) => status.term)) - term;
    };
    return await measure({ leader, servers, countElections });
  } finally {
    await Promise.all(servers.map((server) => server.kill()));
    await rm(directory, { recursive: true });
  }
}
