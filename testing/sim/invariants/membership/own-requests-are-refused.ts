import { utf8ToString } from '../../../../internal/bytes.ts';
import type { Invariant } from '../../checker/invariant-checker.ts';

/** A server that hears its own request, because an address leads back to it, does not obey it. */
export const ownRequestsAreRefused: Invariant = {
  name: 'own-requests-are-refused',
  source: 'Raft paper, §5.1: a leader speaks to the other servers (a request names its sender)',
  watch(_facts, violated) {
    return {
      replySent({ id }, request) {
        if (utf8ToString(request.rpcHeader.id) !== id) return;
        violated(`${id} answers its own ${request.kind}`);
      },
    };
  },
};
