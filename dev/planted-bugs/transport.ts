import type { FaultKind } from '../../testing/sim/faults/fault-kinds.ts';
import type { Profile } from '../../testing/sim/world/profile.ts';
import { SNAPSHOTS } from '../sim/raft/scripts/narrow-profiles.ts';
import type { Mutant } from './mutant.ts';

/** Small clusters whose transport is the real one. */
const REAL: Partial<Profile> = {
  realTransport: true,
  nodes: 3,
  spares: 0,
  memberChanges: false,
  neighbours: 0,
  oldNodes: false,
};
/** The same, where requests follow each other closely. */
const PIPELINES: Partial<Profile> = { ...REAL, proposalsPerSecond: 200, maxAppendEntries: 1 };
/** Answers that come after their time. */
const LATE: readonly FaultKind[] = ['slow-link', 'stalled-link', 'loss'];
/** Connections that break. */
const BROKEN: readonly FaultKind[] = ['kill', 'reset', 'isolate'];
const MISLED: readonly FaultKind[] = ['recycled-address', 'swapped-addresses'];
const durationMs = 1_000;

/** Bugs between a node and its peers. */
export const brokenTransport: readonly Mutant[] = [
  {
    name: 'late-reply-for-the-next-request',
    title: 'after a timeout the connection is used again, and the next request gets the late reply',
    edits: [
      {
        file: 'transport/network/client-connection.ts',
        find: '    if (oldest === undefined) return;\n',
        replace: "    return this.#pending.shift()?.broken(new Error('i/o timeout'));\n",
      },
      {
        file: 'transport/network/network-transport.ts',
        find: 'if (!isRight || !this.#pool.put(connection))',
        replace: 'if ((!isRight && answer.error === null) || !this.#pool.put(connection))',
      },
    ],
    run: { durationMs, faults: LATE, profile: { ...REAL, rpcTimeoutMs: 60 } },
    seeds: 200,
  },
  {
    name: 'one-room-for-two-connections',
    title: 'two connections put their unfinished messages into the same memory',
    file: 'transport/network/receive-buffer.ts',
    find: '  spare = nothing;\n  return room;',
    replace: '  return room;',
    run: { durationMs, profile: PIPELINES },
    seeds: 200,
  },
  {
    name: 'length-of-the-message-before',
    title: 'a message that comes together with the one before is cut off where that one ended',
    file: 'transport/network/receive-buffer.ts',
    find: '    this.#scanned = 0;\n    const decoder',
    replace:
      '    if (this.#scanner.position === this.length) this.#scanned = 0;\n    const decoder',
    run: { durationMs, profile: PIPELINES },
    seeds: 200,
  },
  {
    name: 'reply-for-the-newest-request',
    title: 'a reply goes to the request that was sent last, not to the one that waits longest',
    file: 'transport/network/client-connection.ts',
    find: 'const oldest = this.#pending.at(0);\n      if',
    replace: 'const oldest = this.#pending.at(this.#pending.length - 1);\n      if',
    run: { durationMs, profile: PIPELINES },
    seeds: 200,
  },
  {
    name: 'entries-of-the-follower-before',
    title: 'a follower is sent the request of the one before, when it lacks as many entries',
    file: 'transport/network/wire.ts',
    find: '  if (entries?.length !== sent.entries.length) return false;',
    replace: '  if (entries?.length === sent.entries.length) return true;',
    run: { durationMs, profile: PIPELINES },
    seeds: 200,
  },
  {
    name: 'last-chunk-of-a-snapshot-lost',
    title: 'a snapshot ends when its last byte has come, though some of them were not read',
    file: 'transport/network/snapshot-stream.ts',
    find: '      if (this.#missingBytes + this.#waitingBytes === 0) return;\n      const',
    replace: '      if (this.#missingBytes === 0) return;\n      const',
    run: { durationMs, faults: ['isolate', 'kill'], profile: SNAPSHOTS },
    seeds: 200,
  },
  {
    name: 'part-of-a-snapshot-is-enough',
    title: 'a snapshot whose connection was closed in the middle is installed as far as it came',
    file: 'raft/runtime/fsm/chunk-pump.ts',
    find: '    if (bytes < size) throw',
    replace: '    if (bytes === 0 && size > 0) throw',
    seeds: 200,
  },
  {
    name: 'snapshot-bytes-in-spare-room',
    title: 'the first bytes of a snapshot lie in memory that the next message is written to',
    file: 'transport/network/receive-buffer.ts',
    find: '    this.#isRoom = false;\n    this.#consume(all.length);',
    replace: '    this.#consume(all.length);',
    seeds: 200,
  },
  {
    name: 'snapshot-one-byte-short',
    title: 'the last byte of a snapshot is not sent',
    file: 'transport/network/snapshot-stream.ts',
    find: 'of atMost(size, data)',
    replace: 'of atMost(size - 1, data)',
    run: { durationMs, faults: ['isolate', 'kill'], profile: SNAPSHOTS },
    seeds: 200,
  },
  {
    name: 'refusal-read-as-a-reply',
    title: 'a request that was refused is answered by a reply of zeros',
    file: 'transport/network/wire.ts',
    find: "to.string(error === null ? '' : error.message);",
    replace: "to.string('');",
    run: { durationMs, faults: [...MISLED, 'isolate'], profile: REAL },
    seeds: 200,
  },
  {
    name: 'wrong-server-kept-in-the-pool',
    title: 'a connection that led to another server is used again',
    file: 'transport/network/network-transport.ts',
    find: 'const isRight = answer.error === null && isAnswerOf(id, answer.response);',
    replace: 'const isRight = id !== null;',
    run: { durationMs, faults: MISLED, profile: REAL },
    seeds: 200,
  },
  {
    name: 'closed-connection-from-the-pool',
    title: 'a connection stays in the pool while it is used, and after it was closed',
    edits: [
      {
        file: 'transport/network/connection-pool.ts',
        find: 'const connection = idle?.pop();',
        replace: 'const connection = idle?.at(-1);',
      },
      {
        file: 'transport/network/connection-pool.ts',
        find: 'if (idle === undefined || at < 0) return;',
        replace: 'if (idle === undefined || at < 0 || this.#maxPerTarget > 0) return;',
      },
    ],
    run: { durationMs, faults: BROKEN, profile: REAL },
    seeds: 200,
  },
];
