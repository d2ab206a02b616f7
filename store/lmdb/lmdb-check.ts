import { PageSet } from '../../internal/files/page-set.ts';
import { LockedByOtherProcessError, RaftError } from '../../internal/raft-error.ts';
import { CORRUPTION_ADVICE } from '../../raft/errors.ts';
import {
  decodeName,
  HEADER_BYTES,
  NODE_TREE,
  type PageNode,
  pageError,
  parsePageHeader,
  type Tree,
} from './lmdb-pages.ts';
import { databaseOf, type Page, type PageReader } from './page-reader.ts';

/**
 * The maximum number of pages that the meta page may claim beyond the end of the file. LMDB maps
 * those pages, and crashes if there are too many.
 */
const MAX_UNWRITTEN_PAGES = 2 ** 20;
const NUMBER_BYTES = 8;
/** Flag for a tree with integer keys. */
const INTEGER_KEYS = 8;
/** The first two pages are meta pages. */
const FIRST_PAGE = 2;
/** The keys in a store's main tree that no checksum covers. */
const ROOT_KEYS = ['format', 'logs', 'stable'];

function rethrow(error: unknown): never {
  throw error;
}

/** Checks consistency across a data file's pages. `PageReader` validates individual pages. */
class PageChecker {
  readonly #file: PageReader;
  readonly #used: PageSet;

  constructor(file: PageReader) {
    this.#file = file;
    file.checkBounds(file.meta.lastPage - MAX_UNWRITTEN_PAGES, 1);
    this.#used = new PageSet(file.meta.lastPage + 1, pageError);
  }

  async run(): Promise<void> {
    const { free, main, older } = this.#file.meta;
    await this.#checkTree(free, (entry, page) =>
      this.#checkFreeList(this.#file.readValue(entry, page)),
    );
    const named: Tree[] = [];
    const names: string[] = [];
    await this.#checkTree(main, (entry, page) => {
      const name = decodeName(entry.key);
      const tree = databaseOf(entry, page);
      if (tree !== null || ROOT_KEYS.includes(name)) names.push(name);
      if (tree !== null) named.push(tree);
    });
    for (const tree of named) await this.#checkTree(tree, () => {});
    // If a database name is corrupt, LMDB would silently create an empty database instead.
    const isOurs = names.includes('format') && names.length === ROOT_KEYS.length;
    if (isOurs && `${names}` !== `${ROOT_KEYS}`)
      throw pageError(`expected root keys ${ROOT_KEYS}, got ${names}`);
    // A corrupt transaction ID would make LMDB roll back the last write.
    if (this.#lastTransactionOf(older.main) <= this.#lastTransactionOf(main)) return;
    throw pageError('the older meta page points to newer data');
  }

  /** The transaction that last changed a tree. LMDB keeps the trees of both meta pages intact. */
  #lastTransactionOf({ root }: Tree): number {
    if (root === null || root + 1 > this.#file.sizeBytes / this.#file.meta.pageBytes) return 0;
    return parsePageHeader(this.#file.read(root, HEADER_BYTES)).transaction;
  }

  /** Marks the pages of a tree as used, and visits its entries. */
  async #checkTree(tree: Tree, visit: (entry: PageNode, page: Page) => void): Promise<void> {
    const found = { pages: 0, entries: 0 };
    const isFree = tree === this.#file.meta.free;
    if (tree.flags !== (isFree ? INTEGER_KEYS : 0))
      throw pageError(`a tree has invalid flags ${tree.flags}`);
    // Keys are never empty, so an empty key sorts before all of them.
    let last: Uint8Array = new Uint8Array(0);
    for await (const page of this.#file.pages(tree, rethrow)) {
      found.pages += this.#markUsed(page.number, 1);
      found.entries += page.entries.length;
      for (const entry of page.entries) {
        if (!isFree && Buffer.compare(last, entry.key) >= 0) {
          throw pageError(`page ${page.number} is corrupt: keys are out of order`);
        }
        if (entry.flags > NODE_TREE) {
          throw pageError(
            `page ${page.number} is corrupt: an entry has invalid flags ${entry.flags}`,
          );
        }
        last = entry.key;
        const overflow = this.#file.overflowRange(entry, page);
        if (overflow !== null) found.pages += this.#markUsed(overflow.first, overflow.count);
        visit(entry, page);
      }
    }
    if (found.pages === tree.pages && found.entries === tree.entries) return;
    const [expected, got] = [tree, found].map(
      (one) => `${one.entries} entries in ${one.pages} pages`,
    );
    throw pageError(`a tree is corrupt: expected ${expected}, got ${got}`);
  }

  /**
   * Marks the pages of a free list as used. The list starts with its length; each item is either a
   * page number or a negated run length followed by the run's first page.
   */
  #checkFreeList(list: Uint8Array): void {
    const count = Math.floor(list.length / NUMBER_BYTES);
    const numbers = new BigInt64Array(list.slice().buffer, 0, count);
    const length = Number(numbers[0] ?? 0);
    if (length < 0 || length >= count) throw pageError('a free list is corrupt');
    let pages = 1;
    for (const number of numbers.subarray(1, length + 1)) {
      if (number > 0) this.#markUsed(Number(number), pages);
      pages = number < 0 ? -Number(number) : 1;
    }
  }

  /** Marks `count` pages as used and returns `count`. */
  #markUsed(first: number, count: number): number {
    const { lastPage } = this.#file.meta;
    if (first < FIRST_PAGE || first + count - 1 > lastPage) {
      throw pageError(`a tree uses page ${first}, outside the range ${FIRST_PAGE} to ${lastPage}`);
    }
    this.#used.add(first, count);
    return count;
  }
}

/**
 * Throws `ERR_STORE_CORRUPT` if a data file's trees are inconsistent, for example because it was
 * copied while in use. LMDB trusts the trees and would crash the process. Records are not read,
 * since they have their own checksums. Throws `ERR_STORE_LOCKED` if another process writes to the
 * file during the check.
 */
export async function checkPages(file: PageReader): Promise<void> {
  try {
    await new PageChecker(file).run();
  } catch (cause) {
    if (await file.hasChanged()) {
      throw new LockedByOtherProcessError('it is open in another process that is writing to it');
    }
    if (!(cause instanceof RaftError)) throw cause;
    const text = `${file.path} is corrupt, or was copied while a node was writing to it`;
    throw new RaftError(cause.code, `${text}: ${cause.message}; ${CORRUPTION_ADVICE}`, { cause });
  }
}
