import type { Invariant } from '../../checker/invariant-checker.ts';

/** No entry of a log has an older term than the entry, or the snapshot, before it. */
export const termsNeverFall: Invariant = {
  name: 'terms-never-fall',
  source: "Ongaro's thesis, appendix B, lemma 7 (terms grow monotonically in each log)",
  watch(_facts, violated) {
    return {
      writeIssued({ id, disk }, write) {
        if (write.kind !== 'store' && write.kind !== 'replace') return;
        let before = disk.issued.termAt((write.logs[0]?.index ?? 0) - 1) ?? 0;
        for (const { index, term } of write.logs) {
          if (term < before) violated(`${id}: term ${term} of entry ${index} follows ${before}`);
          before = term;
        }
      },
    };
  },
};
