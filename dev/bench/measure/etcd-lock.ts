import { Client, credentials } from '@grpc/grpc-js';
import protobuf from 'protobufjs';

/** The fields of etcd's v3lock.proto that are needed here. */
const MESSAGES = `
  syntax = "proto3";
  message LockRequest { bytes name = 1; int64 lease = 2; }
  message LockResponse { bytes key = 2; }
  message UnlockRequest { bytes key = 1; }
  message UnlockResponse {}
`;
const { root } = protobuf.parse(MESSAGES);

/**
 * A client of etcd's Lock service, which queues the waiters inside the server: a turn is two calls
 * and two writes. The package etcd3 lacks it. Its `lock` fails if the lock is held, and its
 * `election` queues in the client, with a new lease and a watch for each turn.
 */
export class EtcdLock {
  readonly #client: Client;
  readonly #name: Uint8Array;

  constructor(address: string, name: string) {
    this.#client = new Client(address, credentials.createInsecure());
    this.#name = Buffer.from(name);
  }

  /** Waits for the lock, and releases it at once. Each waiter needs a lease of its own. */
  async takeTurn(lease: string): Promise<void> {
    // The response has the key that stands for the waiter, which is all that Unlock needs.
    await this.#call('Unlock', await this.#call('Lock', { name: this.#name, lease }));
  }

  close(): void {
    this.#client.close();
  }

  #call(method: 'Lock' | 'Unlock', fields: object): Promise<object> {
    const request = root.lookupType(`${method}Request`);
    const response = root.lookupType(`${method}Response`);
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest<object, object>(
        `/v3lockpb.Lock/${method}`,
        (value) => Buffer.from(request.encode(value).finish()),
        (bytes) => response.decode(bytes),
        fields,
        (error, value) => (value === undefined ? reject(error) : resolve(value)),
      );
    });
  }
}
