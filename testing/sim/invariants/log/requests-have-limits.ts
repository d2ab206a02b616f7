import type { Invariant } from '../../checker/invariant-checker.ts';

/** AppendEntries requests respect the entry and byte limits. A single entry is always allowed. */
export const requestsHaveLimits: Invariant = {
  name: 'requests-have-limits',
  source:
    'hashicorp/raft v1.7.3, Config.MaxAppendEntries; ' +
    'docs/reference/limits.md (network limits)',
  watch(_facts, violated) {
    return {
      requestSent({ id, profile }, request) {
        if (request.kind !== 'AppendEntriesRequest') return;
        const { maxAppendEntries, limits } = profile;
        const entries = request.entries ?? [];
        if (entries.length <= 1) return;
        const bytes = entries.reduce((sum, { data }) => sum + (data?.length ?? 0), 0);
        if (entries.length > maxAppendEntries) {
          violated(
            `${id} sent ${entries.length} entries in one request; the limit is ${maxAppendEntries}`,
          );
        } else if (bytes > limits.requestBytes) {
          violated(`${id} sent ${bytes} bytes in one request; the limit is ${limits.requestBytes}`);
        }
      },
    };
  },
};
