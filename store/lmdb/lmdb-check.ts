import { readSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { setImmediate as turn } from 'node:timers/promises';
import { utf8ToString } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';
import { DAMAGE_ADVICE } from '../../raft/errors.ts';
import {
  damaged,
  HEADER_BYTES,
  headOf,
  type Meta,
  NODE_BIG,
  NODE_TREE,
  nodesOf,
  numberAt,
  PAGE_BRANCH,
  PAGE_LEAF,
  PAGE_OVERFLOW,
  type PageHead,
  type PageNode,
  readMeta,
  TREE_BYTES,
  type Tree,
  treeAt,
} from './lmdb-pages.ts';

/** Pages read before yielding to the event loop: about a millisecond. */
const READS_PER_TURN = 256;
/** Unused pages beyond the end of the file. LMDB maps them, and crashes if there are too many. */
const MAX_UNWRITTEN_PAGES = 2 ** 20;
const NUMBER_BYTES = 8;
/** The flag of a tree whose keys are numbers. */
const INTEGER_KEYS = 8;
/** The first two pages are meta pages. */
const FIRST_PAGE = 2;
/** The keys of the main tree of a store that have no checksum. */
const NAMES = ['format', 'logs', 'stable'];

interface Visit {
  readonly page: number;
  readonly depth: number;
}

/** Checks the trees of a data file, but not the stored values. */
class PageCheck {
  readonly #file: FileHandle;
  readonly #meta: Meta;
  /** One bit for each page in use. */
  readonly #taken: Uint8Array;
  readonly #sizeBytes: number;
  #reads = 0;

  constructor(file: FileHandle, meta: Meta, sizeBytes: number) {
    this.#file = file;
    this.#meta = meta;
    this.#sizeBytes = sizeBytes;
    this.#checkEnd(meta.lastPage - MAX_UNWRITTEN_PAGES, 1);
    this.#taken = new Uint8Array(Math.ceil((meta.lastPage + 1) / 8));
  }

  async all(older: Meta): Promise<void> {
    const { free, main } = this.#meta;
    await this.#tree(free, (node, page) => this.#freePages(node, page));
    const named: Tree[] = [];
    const names: string[] = [];
    await this.#tree(main, ({ key, flags, sizeBytes, dataAt }, page) => {
      const name = utf8ToString(key).replace(/\0$/, '');
      const isTree = (flags & NODE_TREE) !== 0 && sizeBytes === TREE_BYTES;
      if (isTree || NAMES.includes(name)) names.push(name);
      if (isTree) named.push(treeAt(page, dataAt));
    });
    for (const tree of named) await this.#tree(tree, () => {});
    // LMDB would create an empty database in the place of one with a damaged name.
    const isOurs = names.includes('format') && names.length === NAMES.length;
    if (isOurs && `${names}` !== `${NAMES}`) throw damaged(`expected ${NAMES}, got ${names}`);
    // With a damaged transaction number, LMDB would undo the last write.
    if (this.#writtenAt(older.main) <= this.#writtenAt(main)) return;
    throw damaged('the older meta page has the newer data');
  }

  /** The transaction that last changed a tree. LMDB keeps the trees of both meta pages intact. */
  #writtenAt({ root }: Tree): number {
    if (root === null || root > this.#sizeBytes / this.#meta.pageBytes) return 0;
    return headOf(this.#bytes(root, HEADER_BYTES)).transaction;
  }

  /** Visits the pages of a tree in the order of its keys. */
  async #tree(tree: Tree, take: (node: PageNode, page: Uint8Array) => void): Promise<void> {
    const found = { pages: 0, entries: 0 };
    const isFree = tree === this.#meta.free;
    if (tree.flags !== (isFree ? INTEGER_KEYS : 0)) throw damaged(`a tree has flags ${tree.flags}`);
    // No key is empty.
    let last: Uint8Array = new Uint8Array(0);
    const visits: Visit[] = tree.root === null ? [] : [{ page: tree.root, depth: 1 }];
    for (let next = visits.pop(); next !== undefined; next = visits.pop()) {
      const { page: number, depth } = next;
      if (this.#reads >= READS_PER_TURN) {
        this.#reads = 0;
        await turn();
      }
      const page = this.#page(number, depth === tree.depth ? PAGE_LEAF : PAGE_BRANCH);
      const nodes = nodesOf(page, number);
      found.pages += 1;
      if (depth < tree.depth) {
        if (nodes.length === 0) throw damaged(`page ${number} is damaged: it leads nowhere`);
        const below = nodes.map(({ child }) => ({ page: child, depth: depth + 1 }));
        visits.push(...below.reverse());
        continue;
      }
      for (const node of nodes) {
        if (!isFree && Buffer.compare(last, node.key) >= 0) {
          throw damaged(`page ${number} is damaged: its keys are not in order`);
        }
        last = node.key;
        found.entries += 1;
        found.pages += this.#value(node, page, number);
        take(node, page);
      }
    }
    if (found.pages === tree.pages && found.entries === tree.entries) return;
    const [expected, got] = [tree, found].map((one) => `${one.entries} entries in ${one.pages}`);
    throw damaged(`a tree is damaged: it should have ${expected} pages, and has ${got}`);
  }

  /** Marks the pages of a large value as used; returns their number. */
  #value({ flags, sizeBytes, dataAt }: PageNode, page: Uint8Array, number: number): number {
    if (flags > NODE_TREE) throw damaged(`page ${number} is damaged: an entry has flags ${flags}`);
    if ((flags & NODE_BIG) === 0) {
      if (dataAt + sizeBytes <= page.length) return 0;
      throw damaged(`page ${number} is damaged: a value is cut off`);
    }
    const first = numberAt(page, dataAt);
    const pages = Math.ceil((HEADER_BYTES + sizeBytes) / this.#meta.pageBytes);
    this.#take(first, pages);
    this.#checkEnd(first, pages);
    // LMDB trusts this header when it frees the pages, and would free pages in use.
    const header = this.#bytes(first, HEADER_BYTES);
    const { overflowPages } = this.#checkHead(header, first, PAGE_OVERFLOW);
    if (overflowPages === pages) return pages;
    throw damaged(`page ${first} is damaged: it begins ${overflowPages} pages, not ${pages}`);
  }

  /**
   * A list contains its length, then single pages, or a negative count followed by the first page.
   */
  #freePages({ flags, sizeBytes, dataAt }: PageNode, page: Uint8Array): void {
    const list =
      (flags & NODE_BIG) === 0
        ? page.subarray(dataAt, dataAt + sizeBytes)
        : this.#bytes(numberAt(page, dataAt), HEADER_BYTES + sizeBytes).subarray(HEADER_BYTES);
    const count = Math.floor(list.length / NUMBER_BYTES);
    const numbers = new BigInt64Array(list.slice().buffer, 0, count);
    const length = Number(numbers[0] ?? 0);
    if (length < 0 || length >= count) throw damaged('a list of free pages is damaged');
    let pages = 1;
    for (const number of numbers.subarray(1, length + 1)) {
      if (number > 0) this.#take(Number(number), pages);
      pages = number < 0 ? -Number(number) : 1;
    }
  }

  #take(first: number, count: number): void {
    if (first < FIRST_PAGE || first + count - 1 > this.#meta.lastPage) {
      throw damaged(`a tree uses page ${first}, and the last is ${this.#meta.lastPage}`);
    }
    for (let page = first; page < first + count; page += 1) {
      const bit = 1 << (page & 7);
      const byte = this.#taken[page >> 3] ?? 0;
      if ((byte & bit) !== 0) throw damaged(`page ${page} is in use twice`);
      this.#taken[page >> 3] = byte | bit;
    }
  }

  /** Unused pages may be beyond the end of the file. */
  #checkEnd(first: number, count: number): void {
    if ((first + count) * this.#meta.pageBytes <= this.#sizeBytes) return;
    throw damaged(`page ${first} is missing: the file ends at ${this.#sizeBytes} bytes`);
  }

  #page(number: number, kind: number): Uint8Array {
    this.#take(number, 1);
    this.#checkEnd(number, 1);
    const page = this.#bytes(number, this.#meta.pageBytes);
    this.#checkHead(page, number, kind);
    return page;
  }

  #checkHead(page: Uint8Array, number: number, kind: number): PageHead {
    const head = headOf(page);
    if (head.number !== number || head.kind !== kind) {
      throw damaged(`page ${number} is damaged: it says that it is page ${head.number}`);
    }
    if (head.transaction <= this.#meta.transaction) return head;
    throw damaged(`page ${number} is newer than the beginning of the file`);
  }

  #bytes(number: number, sizeBytes: number): Uint8Array {
    const bytes = new Uint8Array(sizeBytes);
    this.#reads += 1;
    readSync(this.#file.fd, bytes, 0, sizeBytes, number * this.#meta.pageBytes);
    return bytes;
  }
}

/**
 * Throws `ERR_STORE_CORRUPT` if the trees of a data file are inconsistent, as when a file was
 * copied while a node wrote to it: LMDB trusts them, and would crash the process. Does not read the
 * stored records, which have checksums of their own. Throws `ERR_STORE_LOCKED` if another process
 * writes to the file meanwhile.
 */
export async function checkPages(path: string): Promise<void> {
  const file = await open(path, 'r');
  try {
    const meta = await readMeta(file);
    try {
      await new PageCheck(file, meta, (await file.stat()).size).all(meta.older);
    } catch (thrown) {
      const { transaction } = await readMeta(file);
      if (transaction === meta.transaction) throw thrown;
      throw new RaftError('ERR_STORE_LOCKED', 'it is open in another process, which writes to it');
    }
  } catch (thrown) {
    if (!(thrown instanceof RaftError) || thrown.code !== 'ERR_STORE_CORRUPT') throw thrown;
    const text = `${path} is damaged, or was copied while a node wrote to it: ${thrown.message}`;
    throw new RaftError(thrown.code, `${text}; ${DAMAGE_ADVICE}`, { cause: thrown });
  } finally {
    await file.close();
  }
}
