import { promises as dns, type LookupAddress } from 'node:dns';
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { hasCode } from '../../raft/errors.ts';

/** Time limit in milliseconds for one query to one server, and number of attempts. */
const QUERY_OPTIONS = { timeout: 1000, tries: 2 };
/** A name with this many dots is first looked up unchanged; the system's default. */
const DEFAULT_DOTS = 1;

/** Empty if the file cannot be read. Synchronous, because the thread pool may be full. */
function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

/** The words in each line of a system file, without comments. */
function linesOf(file: string): string[][] {
  const lines = textOf(file).split('\n');
  return lines.map((line) =>
    line
      .replace(/[#;].*/, '')
      .split(/\s+/)
      .filter(Boolean),
  );
}

/** The addresses that `/etc/hosts` has for a name. */
export function addressesIn(hosts: readonly string[][], name: string): LookupAddress[] {
  const wanted = name.toLowerCase().replace(/\.$/, '');
  return hosts.flatMap(([address = '', ...names]) => {
    const isMeant = names.some((known) => known.toLowerCase() === wanted);
    return isMeant && isIP(address) !== 0 ? [{ address, family: isIP(address) }] : [];
  });
}

/**
 * The full names for a name, with the search domains of `/etc/resolv.conf`, in the order to try.
 */
export function fullNames(resolvConf: readonly string[][], name: string): string[] {
  if (name.endsWith('.')) return [name];
  let domains: string[] = [];
  let dots = DEFAULT_DOTS;
  for (const [key, ...values] of resolvConf) {
    // The last such line counts.
    if (key === 'search' || key === 'domain') domains = values;
    if (key !== 'options') continue;
    for (const option of values) {
      if (option.startsWith('ndots:')) dots = Number(option.slice('ndots:'.length));
    }
  }
  const longer = domains.map((domain) => `${name}.${domain}`);
  return name.split('.').length > dots ? [name, ...longer] : [...longer, name];
}

/**
 * Looks up a name as most systems do, in `/etc/hosts` and then at the DNS servers, but without one
 * of Node's few threads; aborting `signal` cancels it. Empty if the name is unknown; rejects if no
 * server answers.
 */
export async function askNameServers(name: string, signal: AbortSignal): Promise<LookupAddress[]> {
  const own = addressesIn(linesOf('/etc/hosts'), name);
  if (own.length > 0) return own;
  const resolver = new dns.Resolver(QUERY_OPTIONS);
  const cancel = (): void => resolver.cancel();
  signal.addEventListener('abort', cancel, { once: true });
  try {
    for (const fullName of fullNames(linesOf('/etc/resolv.conf'), name)) {
      signal.throwIfAborted();
      const answers = await Promise.allSettled([
        resolver.resolve4(fullName),
        resolver.resolve6(fullName),
      ]);
      const found = answers.flatMap((answer) =>
        answer.status === 'fulfilled' ? answer.value : [],
      );
      if (found.length > 0) return found.map((address) => ({ address, family: isIP(address) }));
      const silence = answers.find((a) => a.status === 'rejected' && hasCode(a.reason, 'ETIMEOUT'));
      if (silence?.status === 'rejected') throw silence.reason;
    }
    return [];
  } finally {
    signal.removeEventListener('abort', cancel);
  }
}
