import { execFileSync } from 'node:child_process';
import { closeSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';

/** Where one pod runs. */
export interface Place {
  readonly ip: string;
  /** Put before a command, runs it there. */
  readonly enter: readonly string[];
  /** Changes the addresses in a program or a command, if they do not work there as printed. */
  adapt(text: string): string;
  remove(): void;
}

/** Gives pods their addresses and names. */
export interface Network {
  add(pod: string): Place;
}

/** Needs no rights. Each pod keeps one address of loopback, which stands in place of its name. */
export function loopback(): Network {
  const prefix = `127.${1 + ((process.pid >> 8) % 250)}.${process.pid % 256}.1`;
  return {
    add(pod) {
      const ip = `${prefix}${/\d$/.exec(pod)?.[0] ?? 9}`;
      const adapt = (text: string) =>
        text
          .replace(/0\.0\.0\.0|127\.0\.0\.1/g, ip)
          .replace(/\$\{name\}\.cfg/, `${prefix}\${name.at(-1)}`)
          .replace("seeds: ['cfg']", `seeds: ['${prefix}0', '${prefix}1']`);
      return { ip, enter: [], adapt, remove: () => {} };
    },
  };
}

/** For so long after a pod has come or gone, the others get the old answer for its name. */
const NAMES_LATE_MS = 2000;
const HOSTS_BYTES = 1024;

const sh = (script: string) => execFileSync('sh', ['-ec', script]);

/**
 * Each pod gets a network namespace on one bridge, a new address, and its own /etc/hosts. This
 * process must have namespaces of its own for network and mounts: their end removes everything.
 */
export class Namespaces implements Network {
  readonly #directory: string;
  readonly #published = new Map<string, string>();
  /** The line for the pod itself, by the path of its hosts file. */
  readonly #hosts = new Map<string, string>();
  #count = 1;

  constructor(directory: string) {
    this.#directory = directory;
    sh(`ip link add pods address 02:00:00:00:00:01 type bridge; mount -t tmpfs none /run
      ip address add 10.38.0.1/24 dev pods; ip link set pods up; ip link set lo up`);
  }

  add(pod: string): Place {
    this.#count += 1;
    const [space, ip] = [`pod${this.#count}`, `10.38.0.${this.#count}`];
    sh(`ip netns add ${space}; ip link add ${space} type veth peer name eth0 netns ${space}
      ip link set ${space} master pods up; ip -n ${space} address add ${ip}/24 dev eth0
      ip -n ${space} link set eth0 up; ip -n ${space} link set lo up`);
    const hosts = join(this.#directory, `${space}.hosts`);
    writeFileSync(hosts, '');
    this.#hosts.set(hosts, `${ip} ${pod}.cfg.default.svc.cluster.local ${pod}`);
    this.#writeHosts();
    if (pod.startsWith('cfg-')) this.#later(() => this.#published.set(pod, ip));
    const mounted = `mount --bind ${hosts} /etc/hosts && exec "$@"`;
    return {
      ip,
      enter: ['ip', 'netns', 'exec', space, 'sh', '-c', mounted, 'sh'],
      adapt: (text) => text,
      remove: () => {
        sh(`ip link delete ${space}; ip netns delete ${space}`);
        this.#hosts.delete(hosts);
        this.#later(() => this.#published.delete(pod));
      },
    };
  }

  #later(change: () => void): void {
    setTimeout(() => {
      change();
      this.#writeHosts();
    }, NAMES_LATE_MS).unref();
  }

  /** One write of a fixed size: a mounted file cannot be replaced, and must never be empty. */
  #writeHosts(): void {
    const names = [...this.#published].map(([pod, ip]) => `${ip} ${pod}.cfg cfg\n`).join('');
    for (const [path, own] of this.#hosts) {
      const file = openSync(path, 'r+');
      writeSync(file, `127.0.0.1 localhost\n${own}\n${names}`.padEnd(HOSTS_BYTES, '\n'));
      closeSync(file);
    }
  }
}
