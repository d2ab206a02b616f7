import type { FileHandle } from 'node:fs/promises';
import { endianness } from 'node:os';
import { utf8ToString } from '../../internal/bytes.ts';
import { RaftError } from '../../internal/raft-error.ts';

/** The page format of LMDB's data file, in the release that lmdb-js includes. */
const MAGIC = 0xbeef_c0de;
const DATA_VERSION = 2;
const META_BYTES = 168;
export const HEADER_BYTES = 24;
const NODE_HEADER_BYTES = 8;
const MAGIC_OFFSET = 24;
const VERSION_OFFSET = 28;
const FREE_TREE_OFFSET = 48;
const MAIN_TREE_OFFSET = 96;
const LAST_PAGE_OFFSET = 144;
const TRANSACTION_OFFSET = 152;
export const TREE_BYTES = 48;
const MAX_DEPTH = 32;
export const PAGE_BRANCH = 1;
export const PAGE_LEAF = 2;
export const PAGE_OVERFLOW = 4;
const PAGE_META = 8;
/** A file-level flag, stored among the flags of the free-page tree. */
const ENCRYPTED = 0x2000;
/** The value is stored in overflow pages. */
export const NODE_BIG = 1;
/** The value is a tree: a named database. */
export const NODE_TREE = 2;
const NO_PAGE = 0xffff_ffff_ffff_ffffn;

/** Field offsets in a page header. An overflow page has a page count in place of the free space. */
const PAGE = { number: 0, transaction: 8, kind: 18, overflowPages: 20, freeStart: 20, freeEnd: 22 };
/** Field offsets in a tree's record. */
const TREE = {
  flags: 4,
  depth: 6,
  branchPages: 8,
  leafPages: 16,
  overflowPages: 24,
  entries: 32,
  root: 40,
};
/** Field offsets in a node header. */
const NODE = { flags: 4, keyBytes: 6 };
/** The layout of the reference that a leaf node holds in place of a value in overflow pages. */
const OVERFLOW = { first: 0, count: 16, bytes: 24 };

const isLittleEndian = endianness() === 'LE';

/** The root and the statistics of a tree. */
export interface Tree {
  /** The root page, or `null` for an empty tree. */
  readonly root: number | null;
  /** Determines how keys are compared. */
  readonly flags: number;
  readonly depth: number;
  readonly pages: number;
  readonly entries: number;
}

/** The content of a meta page. */
export interface Meta {
  readonly pageBytes: number;
  /** Free pages, by the transaction that released them. */
  readonly free: Tree;
  readonly main: Tree;
  readonly lastPage: number;
  readonly transaction: number;
}

/** Reads both meta pages and returns the newer one, with the other as `older`. */
export async function readMeta(file: FileHandle): Promise<Meta & { readonly older: Meta }> {
  const read = async ({ page, position }: { page: number; position: number }) => {
    const bytes = new Uint8Array(META_BYTES);
    const { bytesRead } = await file.read(bytes, 0, META_BYTES, position);
    return parseMeta(bytes.subarray(0, bytesRead), page);
  };
  const first = await read({ page: 0, position: 0 });
  const second = await read({ page: 1, position: first.pageBytes });
  // LMDB uses the higher transaction ID, and expects even IDs on the first page.
  const isFirst = Math.max(first.transaction, second.transaction) % 2 === 0;
  return isFirst ? { ...first, older: second } : { ...second, older: first };
}

/** A page header. */
export interface PageHeader {
  readonly number: number;
  readonly transaction: number;
  /** `PAGE_BRANCH`, `PAGE_LEAF` or `PAGE_OVERFLOW`. */
  readonly kind: number;
  /** On the first overflow page of a value, the number of pages that the value spans. */
  readonly overflowPages: number;
}

/** One entry of a page. */
export interface PageNode {
  readonly key: Uint8Array;
  readonly flags: number;
  /** The size of the value. */
  readonly sizeBytes: number;
  /** The child page number, in a branch page. */
  readonly child: number;
  /** The offset of the value, or of the reference to its overflow pages. */
  readonly dataAt: number;
}

/** Consecutive pages. */
export interface PageRange {
  readonly first: number;
  readonly count: number;
}

export function pageError(text: string): RaftError {
  return new RaftError('ERR_STORE_CORRUPT', text);
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/**
 * Reads a uint64. A value above 2^53 is rounded. That is harmless, because such a value is corrupt
 * and remains invalid after rounding.
 */
export function uint64At(bytes: Uint8Array, offset: number): number {
  return Number(viewOf(bytes).getBigUint64(offset, isLittleEndian));
}

export function parseTree(bytes: Uint8Array, offset: number): Tree {
  const view = viewOf(bytes);
  const root = view.getBigUint64(offset + TREE.root, isLittleEndian);
  const depth = Math.min(view.getUint16(offset + TREE.depth, isLittleEndian), MAX_DEPTH);
  return {
    root: root === NO_PAGE || depth === 0 ? null : Number(root),
    flags: view.getUint16(offset + TREE.flags, isLittleEndian) & 0xff,
    depth,
    pages: [TREE.branchPages, TREE.leafPages, TREE.overflowPages].reduce(
      (sum, at) => sum + uint64At(bytes, offset + at),
      0,
    ),
    entries: uint64At(bytes, offset + TREE.entries),
  };
}

/** @param bytes the beginning of meta page `page` */
function parseMeta(bytes: Uint8Array, page: number): Meta {
  if (bytes.length < META_BYTES) throw pageError('the file is too short for an LMDB header');
  const view = viewOf(bytes);
  const magic = view.getUint32(MAGIC_OFFSET, isLittleEndian);
  const version = view.getUint32(VERSION_OFFSET, isLittleEndian);
  const pageBytes = view.getUint32(FREE_TREE_OFFSET, isLittleEndian);
  const isMeta =
    parsePageHeader(bytes).kind === PAGE_META && magic === MAGIC && version === DATA_VERSION;
  const isEncrypted =
    (view.getUint16(FREE_TREE_OFFSET + TREE.flags, isLittleEndian) & ENCRYPTED) !== 0;
  if (!isMeta || isEncrypted || pageBytes < 512 || pageBytes > 65_536) {
    const found = `magic ${magic.toString(16)}, data format ${version}, page size ${pageBytes}`;
    throw pageError(`meta page ${page} is corrupt or not in LMDB format: ${found}`);
  }
  return {
    pageBytes,
    free: parseTree(bytes, FREE_TREE_OFFSET),
    main: parseTree(bytes, MAIN_TREE_OFFSET),
    lastPage: uint64At(bytes, LAST_PAGE_OFFSET),
    transaction: uint64At(bytes, TRANSACTION_OFFSET),
  };
}

export function parsePageHeader(bytes: Uint8Array): PageHeader {
  const view = viewOf(bytes);
  return {
    number: uint64At(bytes, PAGE.number),
    transaction: uint64At(bytes, PAGE.transaction),
    kind: view.getUint16(PAGE.kind, isLittleEndian) & 0x7f,
    overflowPages: view.getUint32(PAGE.overflowPages, isLittleEndian),
  };
}

/** Decodes a root database key. lmdb-js terminates database names with NUL. */
export function decodeName(key: Uint8Array): string {
  return utf8ToString(key).replace(/\0$/, '');
}

/** Parses the entries of a branch or leaf page. Throws if one is out of bounds. */
export function parseNodes(page: Uint8Array, number: number): PageNode[] {
  const view = viewOf(page);
  const count = view.getUint16(PAGE.freeStart, isLittleEndian) >> 1;
  const nodes: PageNode[] = [];
  let lowest = page.length;
  for (let at = 0; at < count; at += 1) {
    const slot = HEADER_BYTES + at * 2;
    const isInside = slot + 2 <= page.length;
    const start = isInside ? HEADER_BYTES + view.getUint16(slot, isLittleEndian) : page.length;
    if (start + NODE_HEADER_BYTES > page.length) {
      throw pageError(`page ${number} is corrupt: entry ${at} of ${count} starts outside the page`);
    }
    const flags = view.getUint16(start + NODE.flags, isLittleEndian);
    const keyAt = start + NODE_HEADER_BYTES;
    const dataAt = keyAt + view.getUint16(start + NODE.keyBytes, isLittleEndian);
    const minEnd = dataAt + ((flags & NODE_BIG) !== 0 ? OVERFLOW.bytes : 0);
    if (minEnd > page.length) {
      throw pageError(`page ${number} is corrupt: entry ${at} of ${count} overruns the page`);
    }
    const low = view.getUint32(start, isLittleEndian);
    const child = flags * 2 ** 32 + low;
    nodes.push({ key: page.slice(keyAt, dataAt), flags, sizeBytes: low, child, dataAt });
    lowest = Math.min(lowest, start);
  }
  // The header records where the free space ends, and LMDB writes the next entry just before that
  // offset. It must therefore be the start of the lowest entry.
  if (lowest === HEADER_BYTES + view.getUint16(PAGE.freeEnd, isLittleEndian)) return nodes;
  throw pageError(`page ${number} is corrupt: its free space boundary does not match its entries`);
}

/**
 * Returns the overflow pages of a leaf node. There can be more than its value needs, because LMDB
 * keeps the pages of a value that shrinks within a transaction.
 */
export function parseOverflowRange(page: Uint8Array, { dataAt }: PageNode): PageRange {
  return {
    first: uint64At(page, dataAt + OVERFLOW.first),
    count: uint64At(page, dataAt + OVERFLOW.count),
  };
}

/**
 * Returns true if the nodes lie back to back up to the end of the page, as LMDB always keeps them.
 * To delete a node, it moves the others by that node's size, so a wrong size would destroy them.
 */
export function nodesFillPage(page: Uint8Array, nodes: readonly PageNode[]): boolean {
  const isLeaf = parsePageHeader(page).kind === PAGE_LEAF;
  let next = page.length;
  for (const { key, flags, sizeBytes, dataAt } of nodes.toSorted((a, b) => b.dataAt - a.dataAt)) {
    const valueBytes = (flags & NODE_BIG) !== 0 ? OVERFLOW.bytes : sizeBytes;
    const end = dataAt + (isLeaf ? valueBytes : 0);
    // Nodes start at even offsets.
    if (end + (end % 2) !== next) return false;
    next = dataAt - key.length - NODE_HEADER_BYTES;
  }
  return true;
}
