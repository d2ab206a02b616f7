import type { PartLogger } from '../internal/log/part-logger.ts';
import type { HostPort } from '../transport/stream/socket-address.ts';
import type { Endpoint } from './core/address.ts';
import type { GossipEffect } from './core/effect.ts';
import type { WireOptions } from './messages.ts';
import { PacketSocket } from './packet-socket.ts';
import { StreamClient } from './stream-client.ts';
import { StreamServer } from './stream-server.ts';
import { GossipError } from './wire/errors.ts';
import { decodePacket, encodePacket, type PacketMessage } from './wire/packet.ts';
import type { StreamMessage } from './wire/stream-body.ts';

type EffectOf<K extends GossipEffect['kind']> = Extract<GossipEffect, { readonly kind: K }>;

/** How often a free port for TCP is tried with UDP, too. */
const MAX_PORT_TRIES = 10;
/** One line a minute tells of packets that cannot be read: there may be thousands. */
const WARNING_INTERVAL_MS = 60_000;

/** What a {@link GossipNetwork} needs of its node. */
export interface NetworkOptions {
  readonly bind: HostPort;
  readonly wire: WireOptions;
  readonly timeoutMs: number;
  readonly logger: PartLogger;
  onPacket(messages: readonly PacketMessage[], from: Endpoint): void;
  onRequest(requestID: number, message: StreamMessage): void;
}

/** The sockets of a node: UDP and TCP on one port, with the codec of memberlist. */
export class GossipNetwork {
  readonly #options: NetworkOptions;
  readonly #packets: PacketSocket;
  readonly #server: StreamServer;
  readonly #client: StreamClient;
  readonly #warnedMs: Map<string, number>;

  private constructor(
    options: NetworkOptions,
    packets: PacketSocket,
    server: StreamServer,
    warnedMs: Map<string, number>,
  ) {
    this.#options = options;
    this.#packets = packets;
    this.#server = server;
    this.#client = new StreamClient(options.wire);
    this.#warnedMs = warnedMs;
  }

  /** Resolves when both sockets are bound. If one fails, rejects with its error and closes both. */
  static async open(options: NetworkOptions): Promise<GossipNetwork> {
    const { bind, wire, logger, onPacket, onRequest, timeoutMs } = options;
    const warnedMs = new Map<string, number>();
    const onError = (error: unknown): void => warn(error, logger, warnedMs);
    for (let tries = 1; ; tries += 1) {
      const server = await StreamServer.listen(bind, { wire, timeoutMs, onRequest, onError });
      try {
        const packets = await PacketSocket.bind(
          { host: bind.host, port: server.port },
          {
            onPacket: (bytes, from) => {
              try {
                onPacket(decodePacket(bytes, wire), from);
              } catch (error) {
                if (!(error instanceof GossipError)) throw error;
                onError(error);
              }
            },
            onError,
          },
        );
        return new GossipNetwork(options, packets, server, warnedMs);
      } catch (error) {
        await server.close();
        // Another process has the UDP port of the same number.
        if (bind.port !== 0 || tries === MAX_PORT_TRIES) throw error;
      }
    }
  }

  get port(): number {
    return this.#server.port;
  }

  send({ to, messages, checksum }: EffectOf<'send'>): void {
    const wire = { ...this.#options.wire, checksum };
    try {
      for (const bytes of encodePacket(messages, wire)) {
        this.#packets.send(bytes, to, (error) => this.#warn(error));
      }
    } catch (error) {
      this.#warn(error);
    }
  }

  request({ to, message, timeoutMs }: EffectOf<'request'>): Promise<StreamMessage> {
    return this.#client.request(to, message, timeoutMs);
  }

  respond({ requestID, message }: EffectOf<'respond'>): void {
    try {
      this.#server.respond(requestID, message);
    } catch (error) {
      // An answer that is too large; the stream ends with its timeout.
      this.#warn(error);
    }
  }

  async close(): Promise<void> {
    this.#client.close();
    await Promise.all([this.#packets.close(), this.#server.close()]);
  }

  #warn(error: unknown): void {
    warn(error, this.#options.logger, this.#warnedMs);
  }
}

/** Logs an error of the network, one of each kind a minute. */
function warn(error: unknown, logger: PartLogger, warnedMs: Map<string, number>): void {
  const code = error instanceof Error && 'code' in error ? String(error.code) : 'other';
  const nowMs = performance.now();
  if (nowMs - (warnedMs.get(code) ?? Number.NEGATIVE_INFINITY) < WARNING_INTERVAL_MS) return;
  warnedMs.set(code, nowMs);
  logger.warn({ error, code }, 'packet or stream failed');
}
