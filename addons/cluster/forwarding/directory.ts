import type { Future, LeaderInfo, Server, ServerID, Timeout } from '../../../index.ts';
import { futureOf, hasCode } from '../../../raft/internal.ts';
import { createHandler, type Handler } from '../../admin/requests/request.ts';
import type { WithMeta } from '../cluster-member.ts';
import { assertMember, type LocalServer } from '../local-server.ts';
import { decodeMeta } from '../meta.ts';
import { assertAddressee, META } from '../requests.ts';
import type { LeaderRoute } from './leader-route.ts';
import { MemberLinks } from './member-links.ts';
import { SharedRetries } from './shared-retries.ts';

/** Tells who the servers are. Each one answers for its own `meta`. */
export class Directory<Meta> {
  readonly handler: Handler;
  readonly #local: LocalServer;
  readonly #own: Uint8Array;
  readonly #links: MemberLinks;
  readonly #leader: SharedRetries<LeaderInfo & WithMeta<Uint8Array>>;
  readonly #members: SharedRetries<readonly Server[]>;

  constructor(local: LocalServer, route: LeaderRoute, own: Uint8Array) {
    this.#local = local;
    this.#own = own;
    this.#links = new MemberLinks(local);
    this.#leader = new SharedRetries(local, 'no leader was found', async () => {
      const link = route.current();
      const { id, address } = link?.leader ?? local;
      return { id, address, meta: link ? await link.meta() : own };
    });
    this.#members = new SharedRetries(local, 'the members are not known', async () => {
      // An empty list would pass every check that all members must pass.
      assertMember(local);
      return local.raft.status().members;
    });
    this.handler = createHandler(META, (to) => {
      assertAddressee(local, to);
      return own;
    });
  }

  /** See `ClusterMember.leader`. */
  leader(timeout: Timeout): Future<LeaderInfo & WithMeta<Meta>> {
    const found = this.#leader.call(timeout, (one) => ({
      ...one,
      meta: decodeMeta<Meta>(one.meta),
    }));
    return futureOf(found, this.#local.clock);
  }

  /** See `ClusterMember.members`. */
  members(timeout: Timeout): Future<(Server & WithMeta<Meta>)[]> {
    const { raft, id, clock } = this.#local;
    const answers = new Map<Server, Uint8Array | null>();
    const ask = async (one: Server, unfound: readonly ServerID[]) => {
      if (one.id === id) answers.set(one, this.#own);
      // In a clone, the original's non-voter would answer.
      else if (!unfound.includes(one.id)) answers.set(one, await this.#links.meta(one));
    };
    let servers: readonly Server[] = [];
    const listed = this.#members
      .call(timeout, (members) => {
        servers = members;
        const unfound = raft.access.moves.unfound();
        return Promise.all(members.map((one) => ask(one, unfound)));
      })
      .catch((error: unknown) => {
        if (servers.length === 0 || !hasCode(error, 'ERR_TIMEOUT')) throw error;
      })
      .then(() => servers.map((one) => ({ ...one, meta: decodeMeta<Meta>(answers.get(one)) })));
    return futureOf(listed, clock);
  }
}
