/** Who may reach the two ports. */
import { hash, timingSafeEqual } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { bindAddress, type Options } from './options.ts';

/** True if the host of `address` resolves only to addresses that no other machine can reach. */
async function isLoopback(address: string): Promise<boolean> {
  const host = address.slice(0, address.lastIndexOf(':')).replace(/^\[|\]$/g, '');
  if (host === '') return false;
  const found = await lookup(host, { all: true });
  return found.every(({ address: ip }) => ip === '::1' || /^(::ffff:)?127\./.test(ip));
}

/** Throws if a port would serve the data to anyone on the network, unless `--insecure` allows that. */
export async function refuseOpenPorts(options: Options): Promise<void> {
  if (options.isInsecure) return;
  const raft = bindAddress(options.raftAddress, options.bindHost);
  const http = bindAddress(options.httpAddress, options.bindHost);
  const needs: string[] = [];
  if (options.tls === null && !(await isLoopback(raft))) {
    needs.push(`the Raft port on ${raft} needs --tls-ca, --tls-cert and --tls-key`);
  }
  if (options.token === null && !(await isLoopback(http))) {
    needs.push(`the HTTP port on ${http} needs a secret in RAFT_KV_TOKEN`);
  }
  if (needs.length === 0) return;
  throw new Error(
    `anyone on the network could read and change all data: ${needs.join(', and ')}. ` +
      'If a firewall or a service mesh protects the ports instead, pass --insecure',
  );
}

/** True if an `Authorization` header has the token. The time taken says nothing about the token. */
export function hasToken(header: string | undefined, token: string): boolean {
  const [, given = ''] = /^Bearer +(.*)$/i.exec(header ?? '') ?? [];
  return timingSafeEqual(hash('sha256', given, 'buffer'), hash('sha256', token, 'buffer'));
}
