import { invalidConfig } from '../../internal/checks.ts';
import { hasMethod } from '../../internal/type-guards.ts';
import type { StreamLayer, TLSStreamLayer } from '../../transport/index.ts';
import { readTLS } from '../../transport/portable.ts';
import { readSecretKeys } from './arguments/replica-options.ts';
import type { GossipDiscovery } from './membership/discovery.ts';

// Duck-typed, because the classes depend on Node and this file is also in the browser bundle.
const isTLS = (stream: unknown): stream is TLSStreamLayer => hasMethod(stream, 'setCredentials');
const isGossip = (part: unknown): part is GossipDiscovery => hasMethod(part, 'setSecretKeys');

/** Rotates a running replica's certificates and gossip keys. */
export class Secrets {
  readonly #tls: TLSStreamLayer | null;
  readonly #gossip: GossipDiscovery | null;

  constructor(stream: StreamLayer, discovery: object | null) {
    this.#tls = isTLS(stream) ? stream : null;
    this.#gossip = isGossip(discovery) ? discovery : null;
  }

  get certificateExpiry(): Date | null {
    return this.#tls?.certificateExpiry ?? null;
  }

  /** When to start warning about that expiry; `null` without TLS. */
  get certificateWarning(): Date | null {
    return this.#tls?.certificateWarning ?? null;
  }

  setTLS(tls: unknown): void {
    const checked = readTLS('tls', tls);
    if (this.#tls === null) throw invalidConfig('setTLS() requires a replica with tls enabled');
    this.#tls.setCredentials(checked);
  }

  setSecretKeys(keys: unknown): void {
    const checked = readSecretKeys('keys', keys);
    if (this.#gossip === null)
      throw invalidConfig('setSecretKeys() requires a replica with discover enabled');
    this.#gossip.setSecretKeys(checked);
  }
}
