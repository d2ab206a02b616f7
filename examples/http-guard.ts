import { readFileSync } from 'node:fs';
import {
  createServer,
  type IncomingHttpHeaders,
  type RequestListener,
  type Server,
} from 'node:http';
import { isIP } from 'node:net';

/** Maximum concurrent connections across all clients. Bounds the memory held by requests. */
const MAX_CONNECTIONS = 256;
/** A connection is closed after being idle this long. */
const IDLE_TIMEOUT_MS = 60_000;
/** A connection is closed if its request takes longer than this to arrive. */
const REQUEST_TIMEOUT_MS = 60_000;
/** File descriptors that quorate reserves for Node.js, data files and outgoing connections. */
const RESERVED_FILES = 52;

/** Returns half of the unreserved file descriptors. The Raft port may use the other half. */
function maxIncomingConnections(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'latin1');
    const files = Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
    return Math.floor((files - RESERVED_FILES) / 2);
  } catch {
    return Number.POSITIVE_INFINITY; // Only Linux has this file.
  }
}

/** An HTTP server that limits its connections, and serves one request at a time on each. */
export function limitedServer(serve: RequestListener): Server {
  const timeouts = { requestTimeout: REQUEST_TIMEOUT_MS, keepAliveTimeout: IDLE_TIMEOUT_MS };
  let connections = 0;
  const server = createServer(timeouts, (request, response) => {
    // Keep-alive connections may take only half of the limit, so that idle clients cannot lock out
    // others. Unlike closing an idle connection, this cannot race with the client's next request.
    if (connections > server.maxConnections / 2) response.setHeader('Connection', 'close');
    // Reject HTTP pipelining: a response has no socket while an earlier one is pending. Otherwise a
    // client could send thousands of requests without reading, and every response would be
    // buffered. Browsers, curl and fetch do not pipeline.
    if (response.socket === null) request.socket.destroy();
    else serve(request, response);
  });
  server.on('connection', (socket) => {
    connections += 1;
    socket.once('close', () => {
      connections -= 1;
    });
  });
  server.maxConnections = Math.min(MAX_CONNECTIONS, maxIncomingConnections());
  return server.setTimeout(IDLE_TIMEOUT_MS);
}

/** Parses and normalizes `host` or `host:port`. */
function parseHost(text: string): URL | undefined {
  const isValid = /^[^/?#@\\]+$/.test(text) && URL.canParse(`http://${text}`);
  return isValid ? new URL(`http://${text}`) : undefined;
}

/** IP addresses are immune to DNS rebinding; `localhost` and its subdomains are always local. */
function isSafeHost(hostname: string): boolean {
  const name = hostname.replace(/\.$/, '');
  return isIP(name.replace(/^\[|\]$/g, '')) !== 0 || /(^|\.)localhost$/.test(name);
}

/**
 * Returns the reason to reject a request, or `null` to accept it. Any website can make a browser
 * send requests to this server, and so write to it (CSRF) or, with DNS rebinding, read from it.
 * Clients such as curl send neither `Origin` nor `Sec-Fetch-Site` and are accepted.
 *
 * @param method the HTTP method
 * @param headers the request headers
 * @param names allowed host names, in addition to IP addresses and `localhost`
 */
export function validateRequest(
  method: string | undefined,
  headers: IncomingHttpHeaders,
  names: readonly string[],
): string | null {
  const { host = '', origin, 'sec-fetch-site': site, 'sec-fetch-mode': mode } = headers;
  const target = parseHost(host);
  const isKnown = names.some((name) => parseHost(name)?.hostname === target?.hostname);
  if (target === undefined || !(isKnown || isSafeHost(target.hostname))) {
    const known = ['an IP address', 'localhost', ...names].join(', ');
    return `expected Host to be one of: ${known}; got "${host}"`;
  }
  if (origin !== undefined && parseHost(origin.replace(/^https?:\/\//, ''))?.host !== target.host) {
    return `cross-origin request rejected: Origin "${origin}"`;
  }
  const isLink = mode === 'navigate' && (method === 'GET' || method === 'HEAD');
  if (site === undefined || site === 'same-origin' || site === 'none' || isLink) return null;
  return `cross-origin request rejected: Sec-Fetch-Site "${site}"`;
}
