import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { type Random, randomInteger } from '../../../internal/random.ts';

function portOf(address: string): number {
  return Number(address.slice(address.indexOf(':') + 1));
}

/** A proxy on a member's advertised address that records inbound traffic and can replay it. */
export class Wiretap {
  /** The member's advertised address. */
  readonly address: string;
  /** Drops UDP packets while set, like a firewall that allows only TCP. */
  dropsPackets = false;
  readonly #target: number;
  readonly #packets: Buffer[] = [];
  readonly #streams: Buffer[][] = [];
  readonly #udp = createSocket('udp4');
  readonly #sockets = new Set<Socket>();
  readonly #tcp = createServer((socket) => this.#forward(socket));

  private constructor(address: string, target: string) {
    this.address = address;
    this.#target = portOf(target);
    this.#udp.on('message', (packet) => {
      if (this.dropsPackets) return;
      this.#packets.push(packet);
      this.#udp.send(packet, this.#target, '127.0.0.1');
    });
  }

  /** Listens on `address` and forwards to `target`. */
  static async open(address: string, target: string): Promise<Wiretap> {
    const tap = new Wiretap(address, target);
    tap.#udp.bind(portOf(address), '127.0.0.1');
    await once(tap.#udp, 'listening');
    tap.#tcp.listen(portOf(address), '127.0.0.1');
    await once(tap.#tcp, 'listening');
    return tap;
  }

  /** The number of packets and streams recorded. */
  get recorded(): { readonly packets: number; readonly streams: number } {
    return { packets: this.#packets.length, streams: this.#streams.length };
  }

  /** Sends packets to the member from an address that it does not know. */
  async send(packets: readonly Uint8Array[]): Promise<void> {
    const sender = createSocket('udp4');
    for (const packet of packets) {
      await new Promise((sent) => sender.send(packet, this.#target, '127.0.0.1', sent));
    }
    sender.close();
  }

  /** Replays all recorded traffic to the member, shuffling the packets. */
  async replay(random: Random): Promise<void> {
    const packets = [...this.#packets];
    const shuffled: Buffer[] = [];
    while (packets.length > 0) {
      shuffled.push(...packets.splice(randomInteger(random, 0, packets.length - 1), 1));
    }
    await this.send(shuffled);
    for (const chunks of this.#streams) {
      const socket = connect(this.#target, '127.0.0.1');
      socket.on('error', () => {});
      socket.resume();
      socket.end(Buffer.concat(chunks));
      await once(socket, 'close');
    }
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    this.#udp.close();
    this.#tcp.close();
    await once(this.#tcp, 'close');
  }

  #forward(socket: Socket): void {
    const chunks: Buffer[] = [];
    this.#streams.push(chunks);
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    const member = connect(this.#target, '127.0.0.1');
    for (const [from, to] of [
      [socket, member],
      [member, socket],
    ] as const) {
      this.#sockets.add(from);
      from.on('error', () => {});
      from.on('close', () => {
        this.#sockets.delete(from);
        to.destroy();
      });
      from.pipe(to);
    }
  }
}
