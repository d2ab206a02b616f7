import { type FileHandle, open } from 'node:fs/promises';
import { utf8ToString } from '../../internal/bytes.ts';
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
  type PageNode,
  readMeta,
  TREE_BYTES,
  type Tree,
  treeAt,
} from '../../store/lmdb/lmdb-pages.ts';

/** A key and its value. */
export interface Record {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/**
 * Reads the data file of LMDB without LMDB: never writes, takes no lock, and reports a damaged page
 * instead of crashing the process.
 */
export class LMDBFile {
  readonly #file: FileHandle;
  readonly #meta: Meta;

  private constructor(file: FileHandle, meta: Meta) {
    this.#file = file;
    this.#meta = meta;
  }

  /** Opens a data file. @throws RaftError when it is none, or the disk's error */
  static async open(path: string): Promise<LMDBFile> {
    const file = await open(path, 'r');
    try {
      return new LMDBFile(file, await readMeta(file));
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    await this.#file.close();
  }

  /** The number of its last transaction. */
  get transaction(): number {
    return this.#meta.transaction;
  }

  /** True when the file was changed since it was opened. */
  async hasChanged(): Promise<boolean> {
    return (await readMeta(this.#file)).transaction !== this.#meta.transaction;
  }

  /** The records of the root database, named databases left out. */
  root(report: (text: string) => void): AsyncGenerator<Record, void> {
    return this.#walk(this.#meta.main, report);
  }

  /** The records of a named database in the order of keys, none when there is no such database. */
  async *database(name: string, report: (text: string) => void): AsyncGenerator<Record, void> {
    const trees = new Map<string, Tree>();
    for await (const _ of this.#walk(this.#meta.main, report, trees));
    const tree = trees.get(name);
    if (tree !== undefined) yield* this.#walk(tree, report);
  }

  /** Reads a tree; reports and skips what cannot be read. */
  async *#walk(
    tree: Pick<Tree, 'root' | 'depth'>,
    report: (text: string) => void,
    trees = new Map<string, Tree>(),
    depth = 1,
  ): AsyncGenerator<Record, void> {
    const { root } = tree;
    if (root === null) return;
    let page: Uint8Array;
    let nodes: PageNode[];
    try {
      page = await this.#page(root, depth === tree.depth ? PAGE_LEAF : PAGE_BRANCH);
      nodes = nodesOf(page, root);
    } catch (error) {
      report(error instanceof Error ? error.message : String(error));
      return;
    }
    for (const node of nodes) {
      const { key, flags, dataAt } = node;
      if (depth < tree.depth) {
        yield* this.#walk({ root: node.child, depth: tree.depth }, report, trees, depth + 1);
      } else if ((flags & NODE_TREE) !== 0) {
        // lmdb-js ends names with a zero.
        const name = utf8ToString(key).replace(/\0$/, '');
        if (dataAt + TREE_BYTES <= page.length) trees.set(name, treeAt(page, dataAt));
        else report(`page ${root} is damaged: database ${name} reaches beyond its end`);
      } else {
        try {
          yield { key, value: await this.#value(node, page, root) };
        } catch (error) {
          report(error instanceof Error ? error.message : String(error));
        }
      }
    }
  }

  async #value({ flags, sizeBytes, dataAt }: PageNode, page: Uint8Array, number: number) {
    const value =
      (flags & NODE_BIG) === 0
        ? page.subarray(dataAt, dataAt + sizeBytes)
        : await this.#overflow(numberAt(page, dataAt), sizeBytes);
    if (value.length === sizeBytes) return value;
    throw damaged(`page ${number} is damaged: a value is cut off`);
  }

  async #page(number: number, kind: number): Promise<Uint8Array> {
    const page = await this.#read(number, this.#meta.pageBytes);
    const head = headOf(page);
    if (head.number === number && head.kind === kind) return page;
    const text = `it says that it is page ${head.number} of kind ${head.kind}`;
    throw damaged(`page ${number} is damaged: ${text}`);
  }

  async #overflow(number: number, sizeBytes: number): Promise<Uint8Array> {
    await this.#page(number, PAGE_OVERFLOW);
    return (await this.#read(number, HEADER_BYTES + sizeBytes)).subarray(HEADER_BYTES);
  }

  async #read(number: number, sizeBytes: number): Promise<Uint8Array> {
    const position = number * this.#meta.pageBytes;
    const { size } = await this.#file.stat();
    if (position + sizeBytes > size) {
      throw damaged(`page ${number} is missing: the file ends at ${size} bytes`);
    }
    const bytes = new Uint8Array(sizeBytes);
    await this.#file.read(bytes, 0, sizeBytes, position);
    return bytes;
  }
}
