/** What Windows answers while another program has a file open. Elsewhere these errors last. */
const REFUSALS: readonly unknown[] = ['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY'];
const FIRST_PAUSE_MS = 10;
/** The pauses double up to this one, so together they take 5 seconds. */
const LAST_PAUSE_MS = 2560;

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Repeats a rename or a removal while Windows refuses it: a virus scanner or the search index opens
 * each new file for a moment. Rejects with the last refusal.
 */
export async function whileRefused(
  platform: string,
  attempt: () => Promise<void>,
  pause = sleep,
): Promise<void> {
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs *= 2) {
    try {
      return await attempt();
    } catch (error) {
      const isRefusal = platform === 'win32' && REFUSALS.includes(Object(error).code);
      if (!isRefusal || pauseMs > LAST_PAUSE_MS) throw error;
    }
    await pause(pauseMs);
  }
}
