import { badArguments, callsSettle, closeWaits, knownErrors } from './call-rules.ts';
import type { History, Rule } from './history.ts';
import { jobResult, onceIsDone, onceOnly } from './job-rules.ts';
import * as locks from './lock-rules.ts';
import * as map from './map-rules.ts';
import * as reads from './read-rules.ts';
import * as writes from './write-rules.ts';

/** The guarantees defined in `docs/replicas/guarantees.md`. */
export const GUARANTEES = {
  'exactly-once': writes.exactlyOnce,
  'not-applied': writes.notApplied,
  'call-order': writes.callOrder,
  'own-result': writes.ownResult,
  'real-state': reads.realState,
  'own-writes': reads.ownWrites,
  linearizable: reads.linearizable,
  'equal-replicas': reads.equalReplicas,
  'all-or-nothing': map.allOrNothing,
  'map-result': map.mapResult,
  'revisions-rise': map.revisionsIncrease,
  'value-lasts': map.valueLasts,
  'value-expires': map.valueExpires,
  'watch-complete': map.watchComplete,
  'watch-resets': map.watchResets,
  exclusion: locks.exclusion,
  'lock-is-kept': locks.lockIsKept,
  'signal-in-time': locks.signalInTime,
  'tokens-rise': locks.tokensIncrease,
  fencing: locks.fencing,
  'first-come': locks.fifoOrder,
  'start-order': locks.startOrder,
  'passes-on': locks.handoffIsPrompt,
  'if-available': locks.ifAvailable,
  'query-is-current': locks.queryIsCurrent,
  'few-entries': locks.fewEntries,
  'idle-log': locks.idleLog,
  'job-result': jobResult,
  'once-is-done': onceIsDone,
  'once-only': onceOnly,
  'active-version': writes.activeVersionIsSupported,
  'older-code-stops': writes.olderCodeStops,
  'apply-events': reads.applyEvents,
  'last-event': reads.lastEvent,
  'calls-settle': callsSettle,
  'known-errors': knownErrors,
  'bad-arguments': badArguments,
  'ready-is-current': reads.readyIsCurrent,
  'close-waits': closeWaits,
} satisfies Record<string, Rule>;

/** Returns the name and first violation of each guarantee that the history violates. */
export function checkGuarantees(history: History): string[] {
  return Object.entries(GUARANTEES).flatMap(([name, rule]) => {
    const [problem] = rule(history);
    return problem === undefined ? [] : [`${name}: ${problem}`];
  });
}
