import type { Invariant } from '../../checker/invariant-checker.ts';

/** A request has no more entries and bytes than are allowed, but always room for one entry. */
export const requestsHaveLimits: Invariant = {
  name: 'requests-have-limits',
  source: 'hashicorp/raft v1.7.3, Config.MaxAppendEntries; docs/maintainers/rules.md, rule 14',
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
            `${id} sends ${entries.length} entries at once, ${maxAppendEntries} are allowed`,
          );
        } else if (bytes > limits.requestBytes) {
          violated(`${id} sends ${bytes} bytes at once, ${limits.requestBytes} are allowed`);
        }
      },
    };
  },
};
