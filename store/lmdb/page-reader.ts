import { readSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { setImmediate as turn } from 'node:timers/promises';
import { PageSet } from '../../internal/files/page-set.ts';
import type { KeyedRecord } from '../entry-codec.ts';
import { openHandle } from '../open-handle.ts';
import {
  decodeName,
  HEADER_BYTES,
  type Meta,
  NODE_BIG,
  NODE_TREE,
  PAGE_BRANCH,
  PAGE_LEAF,
  PAGE_OVERFLOW,
  type PageHeader,
  type PageNode,
  type PageRange,
  pageError,
  parseNodes,
  parseOverflowRange,
  parsePageHeader,
  parseTree,
  readMeta,
  TREE_BYTES,
  type Tree,
} from './lmdb-pages.ts';

/** The number of pages to read before yielding to the event loop. They take about 1 ms. */
const READS_PER_TURN = 256;
/** Fewer are read if they take this long, as after a reboot or in a new copy, which is not cached. */
const MAX_TURN_MS = 10;

/** Called for each unreadable page or value, which is skipped unless the handler throws. */
export type CorruptionHandler = (error: unknown) => void;

/** A page of a tree. */
export interface Page {
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly nodes: readonly PageNode[];
  /** The nodes of a leaf page. Empty for a branch page. */
  readonly entries: readonly PageNode[];
  /** The lowest key for which a search reaches this page; `null` for the first page of a level. */
  readonly lowerBound: Uint8Array | null;
}

/** A page that a walk has yet to read. */
type Visit = Pick<Page, 'number' | 'lowerBound'> & { readonly depth: number };

/** Returns the named database that a root database entry refers to, or `null` for other entries. */
export function databaseOf({ flags, sizeBytes, dataAt }: PageNode, page: Page): Tree | null {
  const isTree = (flags & NODE_TREE) !== 0 && sizeBytes === TREE_BYTES;
  return isTree && dataAt + sizeBytes <= page.bytes.length ? parseTree(page.bytes, dataAt) : null;
}

/**
 * Parses an LMDB data file directly. Unlike LMDB, it never writes, takes no lock, and reports a
 * corrupt page instead of crashing the process.
 */
export class PageReader {
  readonly path: string;
  /** The newer meta page, as it was when the file was opened. */
  readonly meta: Meta & { readonly older: Meta };
  readonly sizeBytes: number;
  readonly #file: FileHandle;
  #reads = 0;
  #readMs = 0;

  private constructor(path: string, file: FileHandle, meta: PageReader['meta'], sizeBytes: number) {
    this.path = path;
    this.#file = file;
    this.meta = meta;
    this.sizeBytes = sizeBytes;
  }

  /** Opens a data file. Throws `ERR_STORE_CORRUPT` if it is invalid; I/O errors propagate. */
  static async open(path: string): Promise<PageReader> {
    const file = await openHandle(path, 'r');
    try {
      return new PageReader(path, file, await readMeta(file), (await file.stat()).size);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  /** Returns whether a transaction has committed since the file was opened. */
  async hasChanged(): Promise<boolean> {
    return (await readMeta(this.#file)).transaction !== this.meta.transaction;
  }

  /** True if the caller should await {@link nextTurn}, because reads block the event loop. */
  get isTurnOver(): boolean {
    return this.#reads >= READS_PER_TURN || this.#readMs >= MAX_TURN_MS;
  }

  nextTurn(): Promise<void> {
    this.#reads = 0;
    this.#readMs = 0;
    return turn();
  }

  /** Yields the root database's records, excluding named databases. */
  root(onCorruption: CorruptionHandler): AsyncGenerator<KeyedRecord, void> {
    return this.#records(this.meta.main, onCorruption);
  }

  /** Yields a named database's records in key order, or nothing if it does not exist. */
  async *database(
    name: string,
    onCorruption: CorruptionHandler,
  ): AsyncGenerator<KeyedRecord, void> {
    for await (const page of this.pages(this.meta.main, onCorruption)) {
      const entry = page.entries.find(({ key }) => decodeName(key) === name);
      const tree = entry === undefined ? null : databaseOf(entry, page);
      if (tree !== null) return yield* this.#records(tree, onCorruption);
    }
  }

  /** Yields each page of a tree at most once, with leaves in key order. */
  async *pages(tree: Tree, onCorruption: CorruptionHandler): AsyncGenerator<Page, void> {
    const visited = this.#newPageSet();
    const visits: Visit[] = [];
    if (tree.root !== null) visits.push({ number: tree.root, depth: 1, lowerBound: null });
    for (let next = visits.pop(); next !== undefined; next = visits.pop()) {
      if (this.isTurnOver) await this.nextTurn();
      const { number, depth, lowerBound } = next;
      try {
        const isLeaf = depth === tree.depth;
        const bytes = this.read(number, this.meta.pageBytes);
        this.#checkHeader(bytes, number, isLeaf ? PAGE_LEAF : PAGE_BRANCH);
        visited.add(number, 1);
        const nodes = parseNodes(bytes, number);
        if (!isLeaf && nodes.length === 0) throw pageError(`branch page ${number} has no children`);
        const children = (isLeaf ? [] : nodes).map(({ child, key }, at) => ({
          number: child,
          depth: depth + 1,
          // LMDB ignores the key of the first child.
          lowerBound: at === 0 ? lowerBound : key,
        }));
        visits.push(...children.reverse());
        yield { number, bytes, nodes, entries: isLeaf ? nodes : [], lowerBound };
      } catch (error) {
        onCorruption(error);
      }
    }
  }

  /** Returns a value's overflow pages, or `null` if the value is stored inline. */
  overflowRange(entry: PageNode, page: Page): PageRange | null {
    const { flags, sizeBytes, dataAt } = entry;
    if ((flags & NODE_BIG) === 0) {
      if (dataAt + sizeBytes <= page.bytes.length) return null;
      throw pageError(`page ${page.number} is corrupt: a value is truncated`);
    }
    const { first, count } = parseOverflowRange(page.bytes, entry);
    if (HEADER_BYTES + sizeBytes > count * this.meta.pageBytes) {
      throw pageError(`page ${page.number} is corrupt: a value is larger than its overflow pages`);
    }
    this.checkBounds(first, count);
    // LMDB trusts this count when freeing the value, so a wrong one would free pages still in use.
    const { overflowPages } = this.#checkHeader(
      this.read(first, HEADER_BYTES),
      first,
      PAGE_OVERFLOW,
    );
    if (overflowPages === count) return { first, count };
    throw pageError(
      `page ${first} is corrupt: expected ${count} overflow pages, got ${overflowPages}`,
    );
  }

  /** Reads an entry's value. Adds its overflow pages to `visited` before reading them. */
  readValue(entry: PageNode, page: Page, visited?: PageSet): Uint8Array {
    const overflow = this.overflowRange(entry, page);
    if (overflow === null) return page.bytes.subarray(entry.dataAt, entry.dataAt + entry.sizeBytes);
    visited?.add(overflow.first, overflow.count);
    return this.read(overflow.first, HEADER_BYTES + entry.sizeBytes).subarray(HEADER_BYTES);
  }

  /** Reads `sizeBytes` bytes from the start of a page. */
  read(number: number, sizeBytes: number): Uint8Array {
    this.checkBounds(number, 1);
    const bytes = new Uint8Array(sizeBytes);
    const startMs = performance.now();
    readSync(this.#file.fd, bytes, 0, sizeBytes, number * this.meta.pageBytes);
    this.#reads += 1;
    this.#readMs += performance.now() - startMs;
    return bytes;
  }

  /** Throws unless the file contains `count` pages starting at `first`. */
  checkBounds(first: number, count: number): void {
    if ((first + count) * this.meta.pageBytes <= this.sizeBytes) return;
    throw pageError(`page ${first} is missing: the file ends at ${this.sizeBytes} bytes`);
  }

  async *#records(tree: Tree, onCorruption: CorruptionHandler): AsyncGenerator<KeyedRecord, void> {
    const visited = this.#newPageSet();
    for await (const page of this.pages(tree, onCorruption)) {
      for (const entry of page.entries) {
        if (databaseOf(entry, page) !== null) continue;
        try {
          yield { key: entry.key, record: this.readValue(entry, page, visited) };
        } catch (error) {
          onCorruption(error);
        }
      }
    }
  }

  #newPageSet(): PageSet {
    return new PageSet(this.sizeBytes / this.meta.pageBytes, pageError);
  }

  #checkHeader(page: Uint8Array, number: number, kind: number): PageHeader {
    const header = parsePageHeader(page);
    if (header.number !== number || header.kind !== kind) {
      const text = `its header identifies it as page ${header.number} of kind ${header.kind}`;
      throw pageError(`page ${number} is corrupt: ${text}`);
    }
    if (header.transaction <= this.meta.transaction) return header;
    throw pageError(`page ${number} is newer than the meta page`);
  }
}
