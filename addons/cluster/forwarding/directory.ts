import type { Future, LeaderInfo, Server, Timeout } from '../../../index.ts';
import { futureOf, hasCode } from '../../../raft/internal.ts';
import { createHandler, type Handler } from '../../admin/requests/request.ts';
import { callOnce } from '../call-once.ts';
import type { WithMeta } from '../cluster-member.ts';
import { addresseeOf, assertMember, dialAddress, type LocalServer } from '../local-server.ts';
import { decodeMeta } from '../meta.ts';
import { assertAddressee, META } from '../requests.ts';
import type { LeaderRoute } from './leader-route.ts';
import { retryCall } from './retry-policy.ts';

/** Tells who the servers are. Each one answers for its own `meta`. */
export class Directory<Meta> {
  readonly handler: Handler;
  readonly #local: LocalServer;
  readonly #route: LeaderRoute;
  readonly #own: Uint8Array;
  /** Shared by calls that overlap. A connection for each would evict those that forward writes. */
  readonly #requests = new Map<string, Promise<Uint8Array | null>>();

  constructor(local: LocalServer, route: LeaderRoute, own: Uint8Array) {
    this.#local = local;
    this.#route = route;
    this.#own = own;
    this.handler = createHandler(META, (to) => {
      assertAddressee(local, to);
      return own;
    });
  }

  /** See `ClusterMember.leader`. */
  leader(timeout: Timeout): Future<LeaderInfo & WithMeta<Meta>> {
    const found = retryCall(this.#local, timeout, 'no leader was found', async () => {
      const link = this.#route.current();
      const { id, address } = link?.leader ?? this.#local;
      return { id, address, meta: decodeMeta<Meta>(link ? await link.meta() : this.#own) };
    });
    return futureOf(found, this.#local.clock);
  }

  /** See `ClusterMember.members`. */
  members(timeout: Timeout): Future<(Server & WithMeta<Meta>)[]> {
    const local = this.#local;
    const answers = new Map<Server, Uint8Array | null>();
    let servers: readonly Server[] = [];
    const listed = retryCall(local, timeout, 'the members are not known', async () => {
      // An empty list would pass every check that all members must pass.
      assertMember(local);
      servers = local.raft.status().members;
      await Promise.all(servers.map(async (one) => answers.set(one, await this.#ask(one))));
    })
      .catch((error: unknown) => {
        if (servers.length === 0 || !hasCode(error, 'ERR_TIMEOUT')) throw error;
      })
      .then(() => servers.map((one) => ({ ...one, meta: decodeMeta<Meta>(answers.get(one)) })));
    return futureOf(listed, local.clock);
  }

  async #ask(server: Server): Promise<Uint8Array | null> {
    const local = this.#local;
    if (server.id === local.id) return this.#own;
    const address = dialAddress(local, server);
    const key = `${address}\n${server.id}`;
    const request =
      this.#requests.get(key) ??
      callOnce(local, address, META, addresseeOf(local, server), local.closing)
        .catch(() => null)
        .finally(() => this.#requests.delete(key));
    this.#requests.set(key, request);
    return await request;
  }
}
