/** The bodies of an `APPLY` or `CALL` request and of its response; see `docs/maintainers/formats.md`. */

import type { ApplyOutcome } from '../../../index.ts';
import { allocate } from '../../../internal/memory/slab.ts';
import { RaftError } from '../../../internal/raft-error.ts';
import { assertBytes, assertIndex, oneOf } from '../../../internal/validators.ts';
import { ChunkedBytes, MultipartResult } from '../../admin/protocol/frames.ts';
import { WINDOW_LIMITS } from '../../forwarding/send-window.ts';
import { decodeFailure, encodeFailure, MAX_ENCODED_BYTES } from './responses.ts';

/** The most commands in one batch. */
export const MAX_BATCH_COMMANDS = WINDOW_LIMITS.inFlightCommands;
/** A batch takes no more commands once it has this many bytes. */
export const FULL_BATCH_BYTES = 256 * 1024;

const SIZE_BYTES = 4;
/** The size that stands for a command without data. */
const NULL_SIZE = 0xff_ff_ff_ff;
/** From this size, writing a command as its own chunk is cheaper than copying it. */
const MIN_CHUNK_BYTES = 8192;
/** An upper bound on the encoding of a result, apart from its response or message. */
const RESULT_OVERHEAD_BYTES = 64;

const readOutcome = oneOf('applied', 'not-applied', 'unknown');

type Field = Uint8Array | null;

/** What became of one command. */
export interface CommandResult {
  readonly outcome: ApplyOutcome;
  /** For a call, its position in the batch. */
  readonly index: number;
  /** See `encodeResponse`. */
  readonly response: Uint8Array | null;
  readonly error: Error | null;
}

/** Returns the result of a command that the leader has refused. */
export function refused(error: Error, index = 0): CommandResult {
  return { outcome: 'not-applied', index, response: null, error };
}

/** Returns the total size of the responses. */
export function responseBytes(results: readonly CommandResult[]): number {
  return results.reduce((sum, { response }) => sum + (response?.length ?? 0), 0);
}

/** Returns the size of the largest batch that a leader may receive, with its frame. */
export function maxBatchBytes(maxCommandSize: number): number {
  return FULL_BATCH_BYTES + maxCommandSize + MAX_BATCH_COMMANDS * SIZE_BYTES + 4096;
}

function isInline(field: Field): field is Uint8Array {
  return field !== null && field.length < MIN_CHUNK_BYTES;
}

/** Encodes the addressee and the commands, each after its size. Large ones are not copied. */
export function encodeBatch(addressee: Uint8Array, commands: readonly Field[]): ChunkedBytes {
  const fields = [addressee, ...commands];
  let sizeBytes = 0;
  for (const field of fields) sizeBytes += SIZE_BYTES + (isInline(field) ? field.length : 0);
  const bytes = allocate(sizeBytes);
  const view = new DataView(bytes.buffer, bytes.byteOffset, sizeBytes);
  const chunks: Uint8Array[] = [];
  let start = 0;
  let end = 0;
  for (const field of fields) {
    view.setUint32(end, field?.length ?? NULL_SIZE);
    end += SIZE_BYTES;
    if (field === null) continue;
    if (field.length < MIN_CHUNK_BYTES) {
      bytes.set(field, end);
      end += field.length;
    } else {
      chunks.push(bytes.subarray(start, end), field);
      start = end;
    }
  }
  if (start < end) chunks.push(bytes.subarray(start));
  return new ChunkedBytes(chunks);
}

/** Returns views of `body`. Throws if it is malformed. */
export function decodeBatch(body: unknown): { addressee: Field; commands: Field[] } {
  const bytes = assertBytes('batch', body);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const fields: Field[] = [];
  let end = 0;
  while (end + SIZE_BYTES <= bytes.length && fields.length <= MAX_BATCH_COMMANDS) {
    const size = view.getUint32(end);
    const start = end + SIZE_BYTES;
    end = size === NULL_SIZE ? start : start + size;
    fields.push(size === NULL_SIZE ? null : bytes.subarray(start, end));
  }
  if (end !== bytes.length) {
    throw new RaftError('ERR_MALFORMED_MESSAGE', 'the batch is truncated, or too long');
  }
  return { addressee: fields.shift() ?? null, commands: fields };
}

/** Encodes each result as `[index, response]` or `[index, outcome, ...failure]`. */
export function encodeResults(results: readonly CommandResult[]): MultipartResult {
  let part: unknown[] = [];
  let partBytes = 0;
  const parts = [part];
  for (const { outcome, index, response, error } of results) {
    const texts = error && encodeFailure(error);
    // A UTF-16 unit takes at most three bytes.
    const textBytes = 3 * (texts?.join('').length ?? 0);
    const sizeBytes = RESULT_OVERHEAD_BYTES + (response?.length ?? 0) + textBytes;
    if (part.length > 0 && partBytes + sizeBytes > MAX_ENCODED_BYTES) {
      part = [];
      partBytes = 0;
      parts.push(part);
    }
    part.push(texts === null ? [index, response] : [index, outcome, ...texts]);
    partBytes += sizeBytes;
  }
  return new MultipartResult(parts);
}

/** Reverses {@link encodeResults} for one result. */
export function decodeResult(fields: unknown): CommandResult {
  const [first, second, ...failure]: unknown[] = Array.isArray(fields) ? fields : [];
  const index = assertIndex('index', first);
  if (failure.length === 0) {
    const response = second === null ? null : assertBytes('response', second);
    return { outcome: 'applied', index, response, error: null };
  }
  const error = decodeFailure(failure);
  return { outcome: readOutcome('outcome', second), index, response: null, error };
}

/** Throws unless the parts hold exactly `count` results. */
export function decodeResults(parts: unknown, count: number): CommandResult[] {
  const results: unknown[] = Array.isArray(parts) ? [].concat(...parts) : [];
  if (results.length === count) return results.map(decodeResult);
  throw new RaftError('ERR_MALFORMED_MESSAGE', `expected ${count} results, got ${results.length}`);
}
