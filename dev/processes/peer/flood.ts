import { hasCode } from '../../../raft/errors.ts';
import type { PeerNode } from './node.ts';
import type { Request } from './request.ts';

/** Writes raw commands at full speed, and counts their outcomes. A client ends at its first error. */
export async function flood({ raft }: PeerNode, request: Request): Promise<object> {
  const data = new Uint8Array(request.number('size'));
  const endMs = performance.now() + request.number('ms');
  const counts = { applied: 0, refused: 0 };
  const client = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const error = await raft.apply(data).error();
      if (hasCode(error, 'ERR_NO_SPACE')) counts.refused += 1;
      if (error !== null) return;
      counts.applied += 1;
    }
  };
  await Promise.all(Array.from({ length: request.number('concurrency') }, client));
  return counts;
}
