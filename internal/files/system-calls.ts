/** The two file operations that Node.js lacks, called through koffi. */
import { constants } from 'node:os';
import process from 'node:process';
import { getSystemErrorName } from 'node:util';
import { nativeLoadError } from './platform.ts';

type Koffi = typeof import('koffi').default;

/** Synchronous system calls; see {@link loadSystemCalls}. */
export interface SystemCalls {
  /**
   * Locks an open file until it is closed. Returns false if a conflicting lock is held, and throws
   * if the file system cannot lock. The lock belongs to the open file, not to the process, so
   * reading or copying the file does not release it, and it works across threads and containers.
   */
  tryLock(descriptor: number, mode: 'shared' | 'exclusive'): boolean;
  /**
   * Calls `open`, and keeps child processes from inheriting the descriptors that it leaves open,
   * even if it throws. For native code that opens files without the close-on-exec flag.
   */
  withCloseOnExec<T>(open: () => T): T;
}

// These values are the same on Linux, macOS and BSD.
const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;
const F_GETFD = 1;
const F_SETFD = 2;
const FD_CLOEXEC = 1;

/**
 * A new descriptor gets the lowest unused number, so a search can end once it has passed more
 * unused numbers than other threads can have freed since. Unlike /dev/fd, this needs no mount.
 */
const MAX_UNUSED_DESCRIPTORS = 1024;

const LOCKFILE_FAIL_IMMEDIATELY = 1;
const LOCKFILE_EXCLUSIVE_LOCK = 2;
const ERROR_LOCK_VIOLATION = 33;

/** Keeps each library reachable, because Bun crashes when it collects one. */
const libraries: object[] = [];

function lockError(reason: string): Error {
  return new Error(`the file system cannot lock files (${reason})`);
}

function unixCalls(koffi: Koffi): SystemCalls {
  const libc = koffi.load(null);
  libraries.push(libc);
  const flock = libc.func('int flock(int, int)');
  const getFlags = libc.func('int fcntl(int, int)');
  // Apple silicon passes variadic arguments differently from fixed ones.
  const setFlags = libc.func('int fcntl(int, int, ...)');

  function inheritableDescriptors(): number[] {
    const found: number[] = [];
    for (let descriptor = 0, unused = 0; unused < MAX_UNUSED_DESCRIPTORS; descriptor += 1) {
      const flags = getFlags(descriptor, F_GETFD);
      if (flags === -1) unused += 1;
      else if ((flags & FD_CLOEXEC) === 0) found.push(descriptor);
    }
    return found;
  }

  return {
    tryLock(descriptor, mode) {
      if (flock(descriptor, (mode === 'shared' ? LOCK_SH : LOCK_EX) | LOCK_NB) === 0) return true;
      const errno = koffi.errno();
      if (errno === constants.errno.EWOULDBLOCK) return false;
      throw lockError(getSystemErrorName(-errno));
    },
    withCloseOnExec(open) {
      // Comparing inodes would be more direct, but Deno cannot stat a descriptor of native code.
      const before = new Set(inheritableDescriptors());
      try {
        return open();
      } finally {
        for (const descriptor of inheritableDescriptors()) {
          if (!before.has(descriptor)) setFlags(descriptor, F_SETFD, 'int', FD_CLOEXEC);
        }
      }
    },
  };
}

function windowsCalls(koffi: Koffi): SystemCalls {
  const node = koffi.load(null);
  const kernel = koffi.load('kernel32.dll');
  libraries.push(node, kernel);
  const handleOf = node.func('intptr_t uv_get_osfhandle(int)');
  const lastError = kernel.func('uint32_t __stdcall GetLastError()');
  const lockFile = kernel.func(
    'int __stdcall LockFileEx(intptr_t, uint32_t, uint32_t, uint32_t, uint32_t, void *)',
  );
  return {
    tryLock(descriptor, mode) {
      // A lock blocks reads of its range, so lock the highest offset, as bbolt does. In the
      // OVERLAPPED structure, the offset follows two pointers.
      const pointerBytes = koffi.sizeof('void *');
      const overlapped = Buffer.alloc(3 * pointerBytes + 8);
      overlapped.fill(0xff, 2 * pointerBytes, 2 * pointerBytes + 8);
      const flags = LOCKFILE_FAIL_IMMEDIATELY | (mode === 'shared' ? 0 : LOCKFILE_EXCLUSIVE_LOCK);
      if (lockFile(handleOf(descriptor), flags, 0, 1, 0, overlapped) !== 0) return true;
      const code = lastError();
      if (code === ERROR_LOCK_VIOLATION) return false;
      throw lockError(`Windows error ${code}`);
    },
    // A handle is inherited only if it was opened as inheritable, and LMDB's are not.
    withCloseOnExec: (open) => open(),
  };
}

let loaded: SystemCalls | undefined;

/**
 * Loads koffi on first use, so that no import of this package loads native code. Node.js has
 * neither file locks nor `fcntl`, and reopening LMDB's descriptor from JavaScript would race with
 * other threads. Only a child that another thread starts during the open inherits it.
 */
export async function loadSystemCalls(): Promise<SystemCalls> {
  if (loaded !== undefined) return loaded;
  try {
    const { default: koffi } = await import('koffi');
    loaded ??= process.platform === 'win32' ? windowsCalls(koffi) : unixCalls(koffi);
    return loaded;
  } catch (thrown) {
    throw nativeLoadError('koffi', thrown);
  }
}
