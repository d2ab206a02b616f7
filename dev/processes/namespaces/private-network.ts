import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Program } from '../cluster/program.ts';

/** The hosts are numbered from 1 to this. */
const HOSTS = 60;
/** `ip` is in a directory that only root has on its path. */
const SHELL = ['sh', '-ec', 'PATH=$PATH:/usr/sbin; eval "$0"'];

/** Returns a host's IP address. */
export const ipOf = (host: number) => `10.77.0.${host}`;
const macOf = (host: number) => `02:00:00:00:00:${host.toString(16).padStart(2, '0')}`;

/**
 * A bridge with a network namespace for each host. It lives in namespaces of its own, so it needs no
 * privileges, has no route to the outside, and disappears with its processes.
 */
export class PrivateNetwork {
  readonly #hostsFile: string;
  /** Keeps the namespaces alive until its input closes. */
  readonly #holder: Program;

  private constructor(directory: string) {
    this.#hostsFile = join(directory, 'hosts');
    writeFileSync(this.#hostsFile, '');
    const script = `mount -t tmpfs none /run
      mount --bind "$1" /etc/hosts
      ip link add name switch up type bridge
      echo ready
      exec cat`;
    this.#holder = new Program(['unshare', '-rmn', ...SHELL, script, this.#hostsFile]);
  }

  /** Creates a network without hosts, which keeps its files in `directory`. */
  static async create(directory: string): Promise<PrivateNetwork> {
    const network = new PrivateNetwork(directory);
    await network.#holder.waitForOutput('ready');
    return network;
  }

  /** Makes `name` resolve to all these hosts. */
  publish(name: string, hosts: readonly number[]): void {
    writeFileSync(this.#hostsFile, hosts.map((host) => `${ipOf(host)} ${name}\n`).join(''));
  }

  /** Creates a host. Its ARP entries are fixed, so that an unused address is silent. */
  async plug(host: number): Promise<void> {
    // A peer that is dialing this address can create an entry first.
    const neighbors = Array.from(
      { length: HOSTS },
      (_, at) => `neighbor replace ${ipOf(at + 1)} lladdr ${macOf(at + 1)} dev eth0`,
    );
    const setup = [
      'link set lo up',
      `link set eth0 address ${macOf(host)} up`,
      `address add ${ipOf(host)}/24 dev eth0`,
      ...neighbors,
    ];
    const script = `ip netns add host${host}
      ip link add name port${host} up master switch type veth peer name eth0 netns host${host}
      echo "$1" | ip -netns host${host} -batch -`;
    await this.#run(script, setup.join('\n'));
  }

  /** Removes a host. The others get no notice, even of the connections that it closes later. */
  async unplug(host: number): Promise<void> {
    await this.#run(`ip link delete port${host}; ip netns delete host${host}`);
  }

  /** Returns the command line that runs `command` on a host, without an intermediate process. */
  commandOn(host: number, command: readonly string[]): string[] {
    return this.#inside(`exec ip netns exec host${host} "$@"`, command);
  }

  async close(): Promise<void> {
    await this.#holder.kill();
  }

  #inside(script: string, args: readonly string[]): string[] {
    const target = ['--target', `${this.#holder.pid}`, '--preserve-credentials'];
    return ['nsenter', ...target, '--user', '--mount', '--net', ...SHELL, script, ...args];
  }

  async #run(script: string, ...args: string[]): Promise<void> {
    const program = new Program(this.#inside(script, args));
    if ((await program.exited) !== 0) throw new Error(`${script} failed: ${program.log}`);
  }
}
