import { RaftError, type RaftErrorCode } from '../../internal/raft-error.ts';
import { asError } from '../../raft/errors.ts';
import type { KeyedRecord } from '../entry-codec.ts';
import { checkKeys, type KeyRecords } from '../stable-keys.ts';
import { lockStore } from './tab-lock.ts';

/** The version of the database schema, which {@link STORES} describes. */
const FORMAT_VERSION = 1;

/**
 * The object stores:
 *
 * - `logs`: log records by index
 * - `stable`: stable records and their keys, by stringified key
 * - `files`: the snapshot store's files, by path
 * - `blocks`: file contents, by file number and position
 * - `owner`: the tab or Web Worker that may write
 */
const STORES = ['logs', 'stable', 'files', 'blocks', 'owner'] as const;
type StoreName = (typeof STORES)[number];

function promisifyRequest<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/**
 * Wraps an IndexedDB error, prefixing its message with `failure`. Uses `code` unless the error has
 * a more specific one.
 */
function storeError(code: RaftErrorCode, failure: string, thrown: unknown): RaftError {
  const cause = asError(thrown);
  const make = (known: RaftErrorCode, reason: string) =>
    new RaftError(known, `${failure}: ${reason}`, { cause });
  if (cause instanceof RaftError) return make(cause.code, cause.message);
  switch (cause.name) {
    case 'QuotaExceededError':
      return make('ERR_STORE_FULL', 'browser storage quota exceeded');
    case 'VersionError':
      return make(
        'ERR_STORE_VERSION',
        `the database version is higher than ${FORMAT_VERSION}: it was written by ` +
          'a newer release or another program',
      );
    case 'InvalidStateError':
    case 'AbortError': {
      const reason =
        'the browser closed the database because its data was deleted or cannot be read';
      return make(code, `${reason} (${cause.message})`);
    }
    default:
      return make(code, `${cause.name}: ${cause.message}`);
  }
}

function connect(name: string): Promise<IDBDatabase> {
  const request = indexedDB.open(name, FORMAT_VERSION);
  request.onupgradeneeded = () => {
    for (const store of STORES) request.result.createObjectStore(store);
  };
  return promisifyRequest(request);
}

/**
 * An IndexedDB database owned by one tab or Web Worker. Provides durable transactions and knows
 * nothing about Raft.
 *
 * The connection stays open when another tab tries to delete the database, because a running node
 * must not forget its vote. The deletion blocks until the store is closed.
 */
export class Database implements KeyRecords {
  /** The name used in error messages. */
  readonly path: string;
  readonly #connection: IDBDatabase;
  readonly #owner: string;
  readonly #unlock: () => void;
  /** Cache of all stable records, by stringified key. They are few and read often. */
  #stable: ReadonlyMap<string, KeyedRecord> = new Map();
  #isClosed = false;

  private constructor(path: string, connection: IDBDatabase, owner: string, unlock: () => void) {
    this.path = path;
    this.#connection = connection;
    this.#owner = owner;
    this.#unlock = unlock;
  }

  /** Opens or creates the database; see `newIndexedDBStore` for the errors. */
  static async open(name: string): Promise<Database> {
    if (typeof name !== 'string' || name === '') {
      throw new RaftError(
        'ERR_INVALID_ARGUMENT',
        `name must be a non-empty string, got ${String(name)}`,
      );
    }
    const path = `indexeddb:${name}`;
    const number = crypto.getRandomValues(new Uint32Array(2)).join('-');
    let unlock = (): void => {};
    try {
      // The URL may contain secrets after the path, which must not be logged.
      const url = location.href.replace(/[?#].*/, '');
      const owner = `${url} since ${new Date().toISOString()}`;
      unlock = await lockStore(name, owner);
      const connection = await connect(name);
      const database = new Database(path, connection, `${owner} (${number})`, unlock);
      // A connection that is left open would keep the user from deleting the database.
      await database.#claim().catch((thrown) => {
        connection.close();
        throw thrown;
      });
      return database;
    } catch (thrown) {
      unlock();
      throw storeError('ERR_STORE_OPEN', `cannot open the store at ${path}`, thrown);
    }
  }

  /**
   * Runs the requests made by `change` in one atomic transaction. Resolves only once it commits,
   * because a transaction can fail after all of its requests have succeeded.
   */
  async write(change: (transaction: IDBTransaction) => void): Promise<void> {
    this.#assertOpen();
    let newOwner: string | undefined;
    try {
      await this.#commit((transaction) => {
        const request = transaction.objectStore('owner').get('owner');
        request.onsuccess = () => {
          if (request.result === this.#owner) return;
          newOwner = String(request.result);
          transaction.abort();
        };
        change(transaction);
      });
    } catch (thrown) {
      const reason =
        newOwner === undefined
          ? thrown
          : new RaftError(
              'ERR_STORE_LOCKED',
              `another tab or Web Worker has opened it: ${newOwner}`,
            );
      throw storeError('ERR_STORE_WRITE', `cannot write to the store at ${this.path}`, reason);
    }
  }

  /** Runs one read request and returns its result. */
  async read<T>(
    name: StoreName,
    makeRequest: (store: IDBObjectStore) => IDBRequest<T>,
  ): Promise<T> {
    this.#assertOpen();
    try {
      const transaction = this.#connection.transaction(name, 'readonly');
      return await promisifyRequest(makeRequest(transaction.objectStore(name)));
    } catch (thrown) {
      throw storeError('ERR_STORE_READ', `cannot read the store at ${this.path}`, thrown);
    }
  }

  getRecord(key: Uint8Array): Uint8Array | undefined {
    return this.#stable.get(key.join())?.record.slice();
  }

  /** Atomically stores the records and runs `change`, in one transaction. */
  async putRecords(
    records: readonly KeyedRecord[],
    change: (transaction: IDBTransaction) => void = () => {},
  ): Promise<void> {
    const named = records.map((pair) => [pair.key.join(), pair] as const);
    await this.write((transaction) => {
      for (const [name, pair] of named) transaction.objectStore('stable').put(pair, name);
      change(transaction);
    });
    this.#stable = new Map([...this.#stable, ...named]);
  }

  /** Closes the connection, allowing another tab or Web Worker to open the database. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#connection.close();
    this.#unlock();
  }

  async #claim(): Promise<void> {
    if (!STORES.every((store) => this.#connection.objectStoreNames.contains(store))) {
      throw new RaftError('ERR_STORE_FORMAT', 'the database belongs to another program');
    }
    await this.#commit((transaction) => {
      transaction.objectStore('owner').put(this.#owner, 'owner');
    });
    // Read only after taking ownership, when the previous owner can no longer write.
    const pairs = await this.read<KeyedRecord[]>('stable', (store) => store.getAll());
    this.#stable = new Map(pairs.map((pair) => [pair.key.join(), pair]));
    const keys = pairs.map(({ key }) => key);
    checkKeys(this, keys);
  }

  #commit(change: (transaction: IDBTransaction) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const transaction = this.#connection.transaction(STORES, 'readwrite', {
        durability: 'strict',
      });
      transaction.oncomplete = () => resolve();
      transaction.onabort = () => reject(transaction.error);
      try {
        change(transaction);
      } catch (thrown) {
        // Abort, or the browser would commit the requests that preceded the failed one.
        reject(thrown);
        transaction.abort();
      }
    });
  }

  #assertOpen(): void {
    if (!this.#isClosed) return;
    throw new RaftError('ERR_STORE_CLOSED', `the store at ${this.path} is closed`);
  }
}
