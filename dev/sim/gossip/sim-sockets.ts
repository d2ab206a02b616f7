import { type Endpoint, formatEndpoint } from '../../../addons/gossip/core/address.ts';
import type { GossipInput } from '../../../addons/gossip/core/input.ts';
import type { GossipDependencies } from '../../../addons/gossip/gossip.ts';
import type { PacketMessage } from '../../../addons/gossip/wire/packet.ts';
import type { StreamMessage } from '../../../addons/gossip/wire/stream-body.ts';
import type { Random } from '../../../internal/random.ts';
import type { ServerAddress } from '../../../raft/configuration.ts';
import type { SimNetwork } from '../../../testing/sim/network/network.ts';
import type { SimProcess } from '../../../testing/sim/world/scheduler.ts';

const PORT = 7946;
/** A paused process's receive buffer size; the OS drops further packets. */
const MAX_UNREAD_PACKETS = 150;
/**
 * Node reads few packets per event loop iteration, so after a pause timers fire before most reads.
 */
const BACKLOG_MS = 2;
/** TCP's initial retransmission timeout, which doubles on each retry. */
const FIRST_RETRY_MS = 200;

/** A packet that has reached a machine. */
interface UnreadPacket {
  readonly arrivedMs: number;
  readonly messages: readonly PacketMessage[];
}

/** One process's gossip socket. */
export interface SimSocket {
  /** The machine's address on the simulated network. */
  readonly address: ServerAddress;
  readonly process: SimProcess;
  /** Unread packets that arrived while the process was paused. */
  readonly unread: Set<UnreadPacket>;
  /** Called inside the process. */
  receive(input: GossipInput): void;
}

/** Gossip's UDP and TCP on the simulated network. Messages bypass the codec. */
export class SimSockets {
  /** Packet loss rate, in addition to the network's own; 1 blocks UDP. */
  loss = 0;
  /** Machines on which only the gossip port is blocked. */
  readonly blocked = new Set<ServerAddress>();
  /** Called for each packet handed to the network. */
  onPacket: (from: SimSocket, to: SimSocket, messages: readonly PacketMessage[]) => void = () => {};
  readonly #network: SimNetwork;
  readonly #random: Random;
  readonly #endpoints = new Map<ServerAddress, Endpoint>();
  /** The newest socket of each machine, by its endpoint. */
  readonly #sockets = new Map<string, SimSocket>();
  readonly #closed = new WeakSet<SimSocket>();
  /** Response callbacks for received requests, by request ID. */
  readonly #responders = new Map<number, (message: StreamMessage | null) => void>();
  #lastRequestID = 0;

  constructor(network: SimNetwork, random: Random) {
    this.#network = network;
    this.#random = random;
  }

  /** The IP address and port of a machine. */
  endpointOf(address: ServerAddress): Endpoint {
    const host = this.#endpoints.size + 1;
    return this.#endpoints.getOrInsertComputed(address, () => ({
      addr: Uint8Array.of(10, 0, host >> 8, host & 0xff),
      port: PORT,
    }));
  }

  /** Returns the IP addresses of all listeners, like a DNS lookup of a service name. */
  listening(): string[] {
    const open = [...this.#sockets.values()].filter((socket) => this.#isOpen(socket));
    return open.map(({ address }) => this.endpointOf(address).addr.join('.'));
  }

  /** Binds the port of a machine. */
  open(socket: SimSocket): GossipDependencies['network'] {
    this.#sockets.set(formatEndpoint(this.endpointOf(socket.address)), socket);
    this.#network.powerOn(socket.address);
    return {
      send: ({ to, messages }) => this.#send(socket, to, messages),
      request: ({ to, message, timeoutMs }) => this.#request(socket, to, message, timeoutMs),
      respond: ({ requestID, message }) => {
        this.#responders.get(requestID)?.(message);
        this.#responders.delete(requestID);
      },
      warn: (error) => {
        throw error; // a protocol handler threw
      },
      close: async () => void this.#closed.add(socket),
    };
  }

  #isOpen(socket: SimSocket | undefined): socket is SimSocket {
    return socket?.process.isAlive === true && !this.#closed.has(socket);
  }

  #isBlocked(from: ServerAddress, to: ServerAddress): boolean {
    return this.blocked.has(from) || this.blocked.has(to);
  }

  #send(sender: SimSocket, to: Endpoint, messages: readonly PacketMessage[]): void {
    const from = this.endpointOf(sender.address);
    const key = formatEndpoint(to);
    const recipient = this.#sockets.get(key);
    if (recipient === undefined || this.#isBlocked(sender.address, recipient.address)) return;
    if (this.loss > 0 && this.#random.next() < this.loss) return;
    this.onPacket(sender, recipient, messages);
    const arrive = (): void => {
      // Another process may have the port by now.
      const socket = this.#sockets.get(key);
      if (!this.#isOpen(socket)) return;
      const { process, unread } = socket;
      const read = (): void => socket.receive({ kind: 'packet', from, messages });
      if (!process.isPaused) process.deliver(0, read);
      else if (unread.size < MAX_UNREAD_PACKETS) {
        const packet = { arrivedMs: this.#network.scheduler.nowMs, messages };
        unread.add(packet);
        const readLate = (): void => {
          unread.delete(packet);
          read();
        };
        process.deliver(0, () => process.deliver(BACKLOG_MS, readLate));
      }
    };
    this.#network.transmit(sender.address, recipient.address, arrive, true);
  }

  #request(client: SimSocket, to: Endpoint, message: StreamMessage, timeoutMs: number) {
    return new Promise<StreamMessage>((resolve, reject) => {
      const { process } = client;
      const deadlineMs = this.#network.scheduler.nowMs + timeoutMs;
      const timer = process.setTimer(timeoutMs, () => reject(new Error('request timed out')));
      const key = formatEndpoint(to);
      const machine = this.#sockets.get(key)?.address;
      if (machine === undefined) return;
      const end = (response: StreamMessage | null): void => {
        timer.cancel();
        if (response === null) reject(new Error('connection closed without a response'));
        else resolve(response);
      };
      const respond = (reply: StreamMessage | null): void =>
        this.#stream(machine, client.address, deadlineMs, () =>
          process.deliver(0, () => end(reply)),
        );
      this.#stream(client.address, machine, deadlineMs, () => {
        const server = this.#sockets.get(key);
        if (!this.#isOpen(server)) return respond(null);
        server.process.deliver(0, () => {
          this.#lastRequestID += 1;
          this.#responders.set(this.#lastRequestID, respond);
          server.receive({ kind: 'request', requestID: this.#lastRequestID, message });
        });
      });
    });
  }

  /** Sends a message over TCP, which needs both directions, retrying until `deadlineMs`. */
  #stream(from: ServerAddress, to: ServerAddress, deadlineMs: number, arrive: () => void): void {
    const network = this.#network;
    const attempt = (retryMs: number): void => {
      if (network.scheduler.nowMs > deadlineMs) return;
      const isLinked = network.reaches(from, to) && network.reaches(to, from);
      const delayMs = isLinked && !this.#isBlocked(from, to) ? network.latencyMs(from, to) : null;
      if (delayMs === null) network.scheduler.schedule(retryMs, () => attempt(2 * retryMs));
      else network.scheduler.schedule(delayMs, arrive);
    };
    attempt(FIRST_RETRY_MS);
  }
}
