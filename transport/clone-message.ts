import { unpooledCopy } from '../internal/memory/slab.ts';
import { isBytes } from '../internal/type-guards.ts';
import { cloneLog } from '../raft/ports/log.ts';

function cloneField(name: string, value: unknown): unknown {
  if (isBytes(value)) return unpooledCopy(value);
  if (name === 'entries' && Array.isArray(value)) return value.map(cloneLog);
  return name === 'rpcHeader' && typeof value === 'object' && value !== null
    ? cloneMessage(value)
    : value;
}

/** Copies a request or response, for a receiver that may modify or transfer any of its bytes. */
export function cloneMessage<Message extends object>(message: Message): Message {
  const clone = Object.create(Object.getPrototypeOf(message));
  for (const [name, value] of Object.entries(message)) clone[name] = cloneField(name, value);
  return clone;
}
