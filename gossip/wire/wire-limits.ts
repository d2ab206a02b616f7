const MEBIBYTE = 1024 * 1024;

/** Most bytes of a packet once it is unpacked: as many as the largest UDP packet may have. */
export const MAX_UNPACKED_PACKET_BYTES = 64 * 1024;
/** Most bytes of the application's state, of a user message, and of an encrypted stream. */
export const MAX_STATE_BYTES = 20 * MEBIBYTE;
/** Most bytes of a stream, and of its message once it is unpacked. */
export const MAX_STREAM_BYTES = 2 * MAX_STATE_BYTES;
/** Most members in a push/pull. */
export const MAX_PUSH_PULL_NODES = 20_000;
/** Most bytes of a member's name: as many as a host name has. */
export const MAX_NAME_BYTES = 255;
/** Most bytes of a member's metadata. */
export const MAX_META_BYTES = 512;
/** Most bytes of a label; its length is one byte. */
export const MAX_LABEL_BYTES = 255;
