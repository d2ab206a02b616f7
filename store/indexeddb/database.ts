import { RaftError, type RaftErrorCode } from '../../internal/raft-error.ts';
import { asError } from '../../raft/errors.ts';
import type { Pair } from '../entry-codec.ts';
import { checkKeys, type KeyRecords } from '../stable-keys.ts';
import { lockStore } from './tab-lock.ts';

/** The version of {@link STORES}. */
const FORMAT_VERSION = 1;

/**
 * The object stores:
 *
 * - `logs`: log records by index
 * - `stable`: stable records with their keys, by the text of the key
 * - `files`: each file of the snapshot store, by path
 * - `blocks`: what is in the files, by the number of the file and the position in it
 * - `owner`: the tab or worker that may write
 */
const STORES = ['logs', 'stable', 'files', 'blocks', 'owner'] as const;
type StoreName = (typeof STORES)[number];

function answerTo<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** The error for `failure`; `code` is for what has no code of its own. */
function storeError(code: RaftErrorCode, failure: string, thrown: unknown): RaftError {
  const cause = asError(thrown);
  const make = (known: RaftErrorCode, reason: string) =>
    new RaftError(known, `${failure}: ${reason}`, { cause });
  if (cause instanceof RaftError) return make(cause.code, cause.message);
  switch (cause.name) {
    case 'QuotaExceededError':
      return make('ERR_STORE_FULL', 'the browser gives this site no more space');
    case 'VersionError':
      return make(
        'ERR_STORE_VERSION',
        `expected version ${FORMAT_VERSION} of the database, got a higher one: it was written by ` +
          'a newer release or another program',
      );
    case 'InvalidStateError':
    case 'AbortError': {
      const reason = 'the browser has closed it, because its data was deleted or cannot be read';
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
  return answerTo(request);
}

/**
 * An IndexedDB database that belongs to one tab or worker. Performs transactions durably; knows
 * nothing about Raft.
 *
 * It stays open when another tab wants to delete it: a member of a cluster must not lose its vote
 * while it runs. The deletion waits until the store is closed.
 */
export class Database implements KeyRecords {
  /** Its name, as messages have it. */
  readonly path: string;
  readonly #connection: IDBDatabase;
  readonly #owner: string;
  readonly #unlock: () => void;
  /** The stable records, by the text of their keys: there are few, and a node reads them often. */
  #stable: ReadonlyMap<string, Pair> = new Map();
  #isClosed = false;

  private constructor(path: string, connection: IDBDatabase, owner: string, unlock: () => void) {
    this.path = path;
    this.#connection = connection;
    this.#owner = owner;
    this.#unlock = unlock;
  }

  /** Opens or makes the database; see `newIndexedDBStore` for the errors. */
  static async open(name: string): Promise<Database> {
    if (typeof name !== 'string' || name === '') {
      throw new RaftError('ERR_INVALID_ARGUMENT', `name must be a text, got ${String(name)}`);
    }
    const path = `indexeddb:${name}`;
    const number = crypto.getRandomValues(new Uint32Array(2)).join('-');
    let unlock = (): void => {};
    try {
      // The URL may contain secrets after the path, which must not be logged.
      const place = location.href.replace(/[?#].*/, '');
      const owner = `${place} since ${new Date().toISOString()}`;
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
   * Performs everything that `change` requests in one transaction, or nothing. Resolves when it is
   * on the disk: a transaction can fail after all of its requests have succeeded.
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
          : new RaftError('ERR_STORE_LOCKED', `another tab or worker has opened it: ${newOwner}`);
      throw storeError('ERR_STORE_WRITE', `cannot write to the store at ${this.path}`, reason);
    }
  }

  /** The answer to one request. */
  async read<T>(name: StoreName, ask: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> {
    this.#assertOpen();
    try {
      const transaction = this.#connection.transaction(name, 'readonly');
      return await answerTo(ask(transaction.objectStore(name)));
    } catch (thrown) {
      throw storeError('ERR_STORE_READ', `cannot read the store at ${this.path}`, thrown);
    }
  }

  getRecord(key: Uint8Array): Uint8Array | undefined {
    return this.#stable.get(key.join())?.record.slice();
  }

  /** Stores all records, and performs `change` in the same transaction, or nothing. */
  async putRecords(
    records: readonly Pair[],
    change: (transaction: IDBTransaction) => void = () => {},
  ): Promise<void> {
    const named = records.map((pair) => [pair.key.join(), pair] as const);
    await this.write((transaction) => {
      for (const [name, pair] of named) transaction.objectStore('stable').put(pair, name);
      change(transaction);
    });
    this.#stable = new Map([...this.#stable, ...named]);
  }

  /** Lets another tab or worker open the database. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#connection.close();
    this.#unlock();
  }

  async #claim(): Promise<void> {
    if (!STORES.every((store) => this.#connection.objectStoreNames.contains(store))) {
      throw new RaftError('ERR_STORE_FORMAT', 'it is a database of another program');
    }
    await this.#commit((transaction) => {
      transaction.objectStore('owner').put(this.#owner, 'owner');
    });
    // Reads only after taking ownership: now the previous owner cannot write any more.
    const pairs = await this.read<Pair[]>('stable', (store) => store.getAll());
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
        // Else the browser would commit the requests before the one that it has refused.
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
