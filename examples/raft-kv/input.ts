/** Validates input before it can enter the log, where a bad command would stop every server. */
import { setImmediate } from 'node:timers/promises';
import type { FastifyRequest } from 'fastify';

const MAX_KEY_LENGTH = 1024;
const LARGE_BODY_BYTES = 16_384;
const ADDRESS = /^[\w.:[\]-]+:[1-9]\d*$/;
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** An error that Fastify sends with the given status code. */
export class HTTPError extends Error {
  readonly statusCode: number;

  constructor(statusCode: number, message: string) {
    super(message);
    this.statusCode = statusCode;
  }
}

/** Returns true for a `host:port` that another server could connect to. */
export function isAddress(value: string): boolean {
  if (!ADDRESS.test(value) || !URL.canParse(`http://${value}`)) return false;
  return !['0.0.0.0', '[::]'].includes(new URL(`http://${value}`).hostname);
}

/** JSON can contain unpaired surrogates, which UTF-8 cannot. */
const text = { type: 'string', not: { type: 'string', pattern: '\\p{Surrogate}' } };
const key = { ...text, minLength: 1, maxLength: MAX_KEY_LENGTH };
const value = { ...text, nullable: true };
const change = { type: 'array', items: [key, value], minItems: 2, maxItems: 2 };

export const keySchema = { params: { type: 'object', properties: { '*': key } } };
export const changesSchema = { body: { type: 'array', items: change, minItems: 1 } };

let lastTurn = Promise.resolve();

/** Resumes each caller in an event loop turn of its own, in call order. */
function waitForTurn(): Promise<void> {
  lastTurn = lastTurn.then(() => setImmediate());
  return lastTurn;
}

/** Parses the body of a POST as JSON, and any other as text, regardless of the Content-Type. */
export async function parseBody(
  { method }: Pick<FastifyRequest, 'method'>,
  body: Buffer,
): Promise<unknown> {
  // Parsing, validating and encoding several large bodies in a row would delay Raft's heartbeats.
  if (body.length >= LARGE_BODY_BYTES) await waitForTurn();
  try {
    return method === 'POST' ? JSON.parse(utf8.decode(body)) : utf8.decode(body);
  } catch {
    throw new HTTPError(400, `the body is not valid ${method === 'POST' ? 'JSON' : 'UTF-8'}`);
  }
}
