import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import {
  assertNonEmptyString,
  assertPositiveInteger,
  assertString,
  oneOf,
} from '../../../internal/validators.ts';
import { asError } from '../../../raft/internal.ts';
import { crossSiteError, hasToken, securityHeadersOf } from './guard.ts';
import type { Change, View } from './view.ts';

const HOST = '127.0.0.1';
const MAX_CONNECTIONS = 256;
/** Idle connections are closed after this long. */
const IDLE_TIMEOUT_MS = 120_000;

/** The content and handlers to serve. */
export interface Site {
  /** The HTML, with its script and style. */
  readonly page: string;
  /**
   * Returns the latest state and the samples after `serial`; `null` until the first poll finishes.
   */
  readonly view: (serial: number) => Omit<View, 'allowsChanges'> | null;
  /** Executes a change and returns its output; `null` if changes are disabled. */
  readonly change: ((change: Change) => Promise<string>) | null;
  /** Called for each request with a missing or incorrect token. */
  readonly onRejectedToken: () => void;
}

/** A listening HTTP server. */
export interface DashboardServer {
  /** The dashboard URL. The token is in the fragment, which browsers never send. */
  readonly url: string;
  close(): Promise<void>;
}

type Reply = readonly [status: number, body: string, type?: string];

function parseChange(query: URLSearchParams): Change {
  return {
    kind: oneOf('transfer', 'snapshot', 'remove')('kind', query.get('kind')),
    id: assertNonEmptyString('id', query.get('id')),
    clusterID: assertString('clusterID', query.get('clusterID')),
    configurationIndex: assertPositiveInteger(
      'configurationIndex',
      Number(query.get('configurationIndex')),
    ),
  };
}

async function replyTo(request: IncomingMessage, site: Site, token: string): Promise<Reply> {
  const { method = '', url = '', headers } = request;
  const error = crossSiteError(method, headers);
  if (error !== null) return [403, error];
  const { pathname, searchParams } = new URL(url, `http://${HOST}`);
  const route = `${method} ${pathname}`;
  if (route === 'GET /') return [200, site.page, 'text/html'];
  if (!hasToken(headers, token)) {
    site.onRejectedToken();
    return [401, 'Open the full link printed by "quorate dashboard". It changes on every start.'];
  }
  if (route === 'GET /view') {
    const view = site.view(Number(searchParams.get('after')));
    if (view === null) return [503, 'Waiting for the servers to respond.'];
    const json = JSON.stringify({ ...view, allowsChanges: site.change !== null });
    return [200, json, 'application/json'];
  }
  if (route !== 'POST /change') return [404, `expected GET /view or POST /change, got ${route}`];
  if (site.change === null) return [403, 'This dashboard was started without --allow-changes.'];
  return [200, await site.change(parseChange(searchParams))];
}

/** Serves a site on loopback; port 0 picks a free port. */
export async function serve(site: Site, port: number): Promise<DashboardServer> {
  const token = randomBytes(24).toString('base64url');
  const headers = securityHeadersOf(site.page);
  const server = createServer(async (request, response) => {
    // Reject pipelining: a client that never reads its responses could exhaust memory.
    if (response.socket === null) return void request.socket.destroy();
    const [status, body, type = 'text/plain'] = await replyTo(request, site, token).catch(
      (error): Reply => [400, asError(error).message],
    );
    response.writeHead(status, { ...headers, 'content-type': `${type}; charset=utf-8` }).end(body);
  });
  server.maxConnections = MAX_CONNECTIONS;
  await once(server.setTimeout(IDLE_TIMEOUT_MS).listen(port, HOST), 'listening');
  server.on('error', () => {}); // accept failed; the browser retries
  const bound = server.address();
  return {
    url: `http://${HOST}:${typeof bound === 'object' ? bound?.port : port}/#${token}`,
    async close() {
      const closed = once(server.close(), 'close');
      server.closeAllConnections();
      await closed;
    },
  };
}
