import { mkdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Random } from '../../../internal/random.ts';
import { makeClaimedDirectory } from '../../fixtures/real-world.ts';
import { descriptorOf, lastNumberOf, type SystemCall, stringsOf } from './system-calls.ts';

/** What happens to unsynced data on power loss. */
export type Loss = 'dropped' | 'kept' | 'torn';

const SECTOR_BYTES = 512;

/** Bytes that were written to a file, or its new length. */
interface Change {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly truncates: boolean;
}

interface FileNode {
  readonly kind: 'file';
  durable: Buffer;
  changes: Change[];
}

/** Creates, removes or renames a directory entry. */
type DirectoryChange = (names: Map<string, DiskNode>) => void;

interface DirectoryNode {
  readonly kind: 'directory';
  readonly durable: Map<string, DiskNode>;
  changes: DirectoryChange[];
}

type DiskNode = FileNode | DirectoryNode;

interface Descriptor {
  readonly node: DiskNode;
  readonly isSynced: boolean;
  position: number;
}

function newDirectory(): DirectoryNode {
  return { kind: 'directory', durable: new Map(), changes: [] };
}

/** Applies a change, mutating `content` in place if the write fits. */
function applyChange(content: Buffer, { offset, bytes, truncates }: Change): Buffer {
  if (truncates) {
    const cut = Buffer.alloc(offset);
    content.copy(cut);
    return cut;
  }
  if (offset + bytes.length <= content.length) {
    content.set(bytes, offset);
    return content;
  }
  const longer = Buffer.alloc(Math.max(content.length, offset + bytes.length));
  content.copy(longer);
  longer.set(bytes, offset);
  return longer;
}

/** Returns a random subset of a write's sectors. Each sector is written atomically. */
function tear(change: Change, random: Random): Change[] {
  if (change.truncates) return random.next() < 0.5 ? [change] : [];
  const roll = random.next();
  if (roll < 0.25) return [];
  if (roll < 0.5) return [change];
  const kept: Change[] = [];
  for (let at = 0; at < change.bytes.length;) {
    const offset = change.offset + at;
    const length = SECTOR_BYTES - (offset % SECTOR_BYTES);
    const bytes = change.bytes.subarray(at, at + length);
    if (random.next() < 0.5) kept.push({ offset, bytes, truncates: false });
    at += length;
  }
  return kept;
}

/**
 * Models a directory tree from traced system calls, tracking what is durable and what a power loss
 * could discard. File data is durable after fsync, fdatasync or an O_DSYNC write. Directory entries
 * are durable after an fsync of their directory.
 */
export class RecordedDisk {
  readonly #path: string;
  readonly #ignoresSyncs: boolean;
  readonly #root = newDirectory();
  readonly #live = new Map<string, DiskNode>();
  readonly #open = new Map<number, Descriptor>();
  /** For each sync in progress, a callback that makes its changes durable. */
  readonly #syncing = new Map<string, () => void>();

  /** @param ignoresSyncs treats syncs as no-ops, to prove that the checks detect data loss */
  constructor(path: string, ignoresSyncs = false) {
    this.#path = path;
    this.#ignoresSyncs = ignoresSyncs;
    this.#live.set(path, this.#root);
  }

  /** Applies a system call's entry or exit. Returns true if that affects the crash image. */
  applyCall(call: SystemCall): boolean {
    switch (call.name) {
      case 'openat':
        return this.#openFile(call);
      case 'close':
        if (call.result === null) this.#open.delete(descriptorOf(call));
        return false;
      case 'lseek':
        return this.#seek(call);
      case 'write':
      case 'writev':
      case 'pwrite64':
        return this.#write(call);
      case 'ftruncate':
        return this.#truncate(call);
      case 'fsync':
      case 'fdatasync':
        return this.#sync(call);
      case 'mkdir':
      case 'unlink':
      case 'rmdir':
      case 'rename':
        return this.#changeDirectory(call);
      default:
        return this.#rejectUnsupported(call);
    }
  }

  /** Writes a crash image to `target`: the files that would survive a power loss now. */
  async writeCrashImage(target: string, loss: Loss, random: Random): Promise<void> {
    await this.#writeDirectory(this.#root, target, loss, random);
  }

  async #writeDirectory(
    directory: DirectoryNode,
    target: string,
    loss: Loss,
    random: Random,
  ): Promise<void> {
    await mkdir(target, { recursive: true });
    const names = new Map(directory.durable);
    // A journaling file system persists directory changes in order.
    const kept = { dropped: 0, kept: 1, torn: random.next() }[loss] * directory.changes.length;
    for (const change of directory.changes.slice(0, Math.round(kept))) change(names);
    if (names.has('owner')) await makeClaimedDirectory(target);
    for (const [name, node] of names) {
      const path = join(target, name);
      if (node.kind === 'directory') await this.#writeDirectory(node, path, loss, random);
      else if (name !== 'lock.mdb' && name !== 'owner')
        await writeFile(path, contentOf(node, loss, random));
    }
  }

  #rejectUnsupported(call: SystemCall): boolean {
    const paths = stringsOf(call).map(String);
    const isOurs = this.#open.has(descriptorOf(call)) || paths.some((path) => this.#isBelow(path));
    if (isOurs) throw new Error(`unsupported system call ${call.name}`);
    return false;
  }

  #isBelow(path: string): boolean {
    return path === this.#path || path.startsWith(`${this.#path}/`);
  }

  #parentOf(path: string): DirectoryNode {
    const parent = this.#live.get(dirname(path));
    if (parent?.kind !== 'directory') throw new Error(`${path} has no parent directory`);
    return parent;
  }

  #openFile(call: SystemCall): boolean {
    if (call.result === null || call.result < 0) return false;
    const path = String(stringsOf(call)[0] ?? '');
    if (!this.#isBelow(path)) return false;
    let node = this.#live.get(path);
    const isNew = node === undefined;
    if (node === undefined) {
      const file: FileNode = { kind: 'file', durable: Buffer.alloc(0), changes: [] };
      this.#parentOf(path).changes.push((names) => names.set(basename(path), file));
      this.#live.set(path, file);
      node = file;
    } else if (node.kind === 'file' && call.args.includes('O_TRUNC')) {
      node.changes.push({ offset: 0, bytes: new Uint8Array(), truncates: true });
    }
    const isSynced = call.args.includes('O_DSYNC') || call.args.includes('O_SYNC');
    this.#open.set(call.result, { node, isSynced, position: 0 });
    return isNew;
  }

  #seek(call: SystemCall): boolean {
    const descriptor = this.#open.get(descriptorOf(call));
    if (descriptor !== undefined && call.result !== null) descriptor.position = call.result;
    return false;
  }

  #write(call: SystemCall): boolean {
    const descriptor = this.#open.get(descriptorOf(call));
    if (descriptor === undefined || descriptor.node.kind !== 'file') return false;
    const { node } = descriptor;
    if (call.result === null) {
      const bytes = Buffer.concat(stringsOf(call));
      const isAt = call.name === 'pwrite64';
      const offset = isAt ? lastNumberOf(call) : descriptor.position;
      if (!isAt) descriptor.position += bytes.length;
      const change = { offset, bytes, truncates: false };
      node.changes.push(change);
      if (descriptor.isSynced) this.#syncing.set(call.args, () => makeDurable(node, [change]));
      return true;
    }
    if (descriptor.isSynced) this.#finishSync(call);
    return descriptor.isSynced;
  }

  #truncate(call: SystemCall): boolean {
    const node = this.#open.get(descriptorOf(call))?.node;
    if (node?.kind !== 'file' || call.result !== null) return false;
    node.changes.push({ offset: lastNumberOf(call), bytes: new Uint8Array(), truncates: true });
    return true;
  }

  #sync(call: SystemCall): boolean {
    const node = this.#open.get(descriptorOf(call))?.node;
    if (node === undefined) return false;
    if (call.result === null) {
      const count = node.changes.length;
      if (node.kind === 'file') {
        const changes = [...node.changes];
        this.#syncing.set(call.args, () => makeDurable(node, changes));
      } else {
        this.#syncing.set(call.args, () => {
          for (const change of node.changes.splice(0, count)) change(node.durable);
        });
      }
      return false;
    }
    if (call.result !== 0) throw new Error(`${call.name} failed during recording`);
    this.#finishSync(call);
    return true;
  }

  #finishSync({ args }: SystemCall): void {
    if (!this.#ignoresSyncs) this.#syncing.get(args)?.();
    this.#syncing.delete(args);
  }

  /** Changes directory entries only once the call returns successfully. */
  #changeDirectory(call: SystemCall): boolean {
    const [path = '', other = ''] = stringsOf(call).map(String);
    if (call.result !== 0 || !this.#isBelow(path)) return false;
    const parent = this.#parentOf(path);
    const name = basename(path);
    const newName = basename(other);
    if (call.name === 'mkdir') {
      const directory = newDirectory();
      this.#live.set(path, directory);
      parent.changes.push((names) => names.set(name, directory));
      return true;
    }
    if (call.name === 'rename') {
      const moved = this.#live.get(path);
      if (moved === undefined) throw new Error(`${path} was never created`);
      const remove: DirectoryChange = (names) => names.delete(name);
      const add: DirectoryChange = (names) => names.set(newName, moved);
      const newParent = this.#parentOf(other);
      if (newParent === parent) {
        parent.changes.push((names) => {
          remove(names);
          add(names);
        });
      } else {
        // Each directory needs its own sync, so the file may end up in both, or in neither.
        parent.changes.push(remove);
        newParent.changes.push(add);
      }
      for (const [below, node] of [...this.#live]) {
        if (below !== path && !below.startsWith(`${path}/`)) continue;
        this.#live.delete(below);
        this.#live.set(other + below.slice(path.length), node);
      }
      return true;
    }
    this.#live.delete(path);
    parent.changes.push((names) => names.delete(name));
    return true;
  }
}

function makeDurable(node: FileNode, changes: readonly Change[]): void {
  for (const change of changes) {
    if (!node.changes.includes(change)) continue;
    node.durable = applyChange(node.durable, change);
  }
  node.changes = node.changes.filter((change) => !changes.includes(change));
}

function contentOf({ durable, changes }: FileNode, loss: Loss, random: Random): Buffer {
  if (loss === 'dropped') return durable;
  let content: Buffer = Buffer.from(durable);
  for (const change of changes) {
    const kept = loss === 'kept' ? [change] : tear(change, random);
    for (const one of kept) content = applyChange(content, one);
  }
  return content;
}
