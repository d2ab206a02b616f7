import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';

/**
 * Keep the open file limit well above this, so that clients cannot starve Raft and its stores.
 * Limits that bound a hostile client's memory use would also drop ordinary clients, so defending
 * against pipelined requests and tiny chunks is left to a proxy.
 */
export const MAX_CONNECTIONS = 2048;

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
    // The caller is not authenticated, so do not list the names.
    return `expected Host to be an IP address, localhost or an allowed name, got "${host}"`;
  }
  if (origin !== undefined && parseHost(origin.replace(/^https?:\/\//, ''))?.host !== target.host) {
    return `cross-origin request rejected: Origin "${origin}"`;
  }
  const isLink = mode === 'navigate' && (method === 'GET' || method === 'HEAD');
  if (site === undefined || site === 'same-origin' || site === 'none' || isLink) return null;
  return `cross-origin request rejected: Sec-Fetch-Site "${site}"`;
}
