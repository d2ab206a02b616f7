// Modes for everything that we create, as in etcd. Existing files keep theirs. Windows uses only
// the owner's write bit, so there the parent directory's access control list applies.

/** Only the owner may list or enter the directory. */
export const DIRECTORY_MODE = 0o700;
/** Only the owner may read or write the file. */
export const FILE_MODE = 0o600;
