import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';

/**
 * Returns the domains with which the system resolver completes a name. As in resolv.conf(5),
 * LOCALDOMAIN overrides the file's last list, and the default is the domain of this host's name.
 */
export function parseSearchDomains(file: string, host: string, override?: string): string[] {
  const lists = Array.from(
    file.matchAll(/^(?:search|domain)[ \t]+([^\n#;]*)/gm),
    (line) => line[1],
  );
  const list = override ?? lists.at(-1) ?? host.replace(/^[^.]*/, '');
  return list.match(/[^\s.]\S*/g) ?? [];
}

/** Reads the search domains anew, because DHCP changes them. It needs no pool thread. */
export function systemSearchDomains(): string[] {
  try {
    const { LOCALDOMAIN } = process.env;
    return parseSearchDomains(readFileSync('/etc/resolv.conf', 'utf8'), hostname(), LOCALDOMAIN);
  } catch {
    return []; // Windows has no such file
  }
}
