import {
  createServer,
  type IncomingHttpHeaders,
  type RequestListener,
  type Server,
} from 'node:http';
import { isIP } from 'node:net';
import { maxIncomingConnections } from '../transport/network/open-files.ts';

/** Connections at a time, over all callers: what their requests hold in memory is bounded. */
const MAX_CONNECTIONS = 256;
/** A connection on which nothing moves for so long is closed. */
const IDLE_TIMEOUT_MS = 60_000;
/** So is one whose request takes longer to arrive. */
const REQUEST_TIMEOUT_MS = 60_000;

/** An HTTP server that limits its connections, and serves one request at a time on each. */
export function limitedServer(serve: RequestListener): Server {
  const timeouts = { requestTimeout: REQUEST_TIMEOUT_MS, keepAliveTimeout: IDLE_TIMEOUT_MS };
  const server = createServer(timeouts, (request, response) => {
    // A response has no socket while an earlier one is not sent. A client could send thousands of
    // requests and read nothing, and all their answers would wait in memory. Browsers, curl and
    // fetch wait for each answer.
    if (response.socket === null) request.socket.destroy();
    else serve(request, response);
  });
  server.maxConnections = Math.min(MAX_CONNECTIONS, maxIncomingConnections());
  return server.setTimeout(IDLE_TIMEOUT_MS);
}

/** `host` or `host:port` in the form in which all spellings of it are equal. */
function parsed(text: string): URL | undefined {
  const isWhole = /^[^/?#@\\]+$/.test(text) && URL.canParse(`http://${text}`);
  return isWhole ? new URL(`http://${text}`) : undefined;
}

/** Addresses cannot be rebound; `localhost` and names below it never leave the machine. */
function isSafeHost(hostname: string): boolean {
  const name = hostname.replace(/\.$/, '');
  return isIP(name.replace(/^\[|\]$/g, '')) !== 0 || /(^|\.)localhost$/.test(name);
}

/**
 * Why a request must not be served, or `null`. Browsers send requests to every address for every
 * page that is open in them: a page of another site could write here, and by DNS rebinding, in
 * which the name of that site comes to lead to this machine, read as well. Programs such as curl
 * send neither `Origin` nor `Sec-Fetch-Site`, and are served.
 *
 * @param method of the request
 * @param headers of the request
 * @param names by which this server may be called, beside addresses and `localhost`
 */
export function validateRequest(
  method: string | undefined,
  headers: IncomingHttpHeaders,
  names: readonly string[],
): string | null {
  const { host = '', origin, 'sec-fetch-site': site, 'sec-fetch-mode': mode } = headers;
  const called = parsed(host);
  const isKnown = names.some((name) => parsed(name)?.hostname === called?.hostname);
  if (called === undefined || !(isKnown || isSafeHost(called.hostname))) {
    const known = ['an address', 'localhost', ...names].join(', ');
    return `expected Host to be one of: ${known}; got "${host}"`;
  }
  if (origin !== undefined && parsed(origin.replace(/^https?:\/\//, ''))?.host !== called.host) {
    return `expected no request of a web page of another site, got one of Origin "${origin}"`;
  }
  const isLink = mode === 'navigate' && (method === 'GET' || method === 'HEAD');
  if (site === undefined || site === 'same-origin' || site === 'none' || isLink) return null;
  return `expected no request of a web page of another site, got Sec-Fetch-Site "${site}"`;
}
