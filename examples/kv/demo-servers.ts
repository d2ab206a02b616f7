import { type Entry, NAMES, type Name, retry, Servers } from '../demo/servers.ts';

/** Runs server.ts as three processes. */
export class ReplicaServers extends Servers {
  async start(name: Name): Promise<void> {
    const program = new URL('./server.js', import.meta.url);
    this.fork(name, program, [name, String(this.port), this.directory]);
    await this.waitFor(name, '/status');
  }

  leader(server: Name): Promise<Name> {
    return retry(async () => {
      const status = JSON.parse(await this.request(server, '/status'));
      const leader = NAMES.find((name) => name === status.leader);
      if (leader === undefined) throw new Error(`${server} has no known leader`);
      return leader;
    });
  }

  async write(name: Name, records: readonly Entry[]): Promise<void> {
    const headers = { 'content-type': 'application/json' };
    const body = JSON.stringify(Object.fromEntries(records));
    await this.request(name, '/kv', { method: 'POST', headers, body });
  }

  async records(name: Name): Promise<ReadonlyMap<string, unknown>> {
    return new Map(Object.entries(JSON.parse(await retry(() => this.request(name, '/kv')))));
  }
}
