import { NEVER } from './history.ts';
import { breaks } from './synthetic-history.ts';

const ofA = { name: 'x', mode: 'exclusive', clientId: 'a' };
const once = { kind: 'once' } as const;

/** Cases about locks and jobs. */
export const LOCK_CASES = [
  breaks('exclusion', 'two conflicting jobs overlap', (h, isBad) => {
    h.attempt(10, 20, 100, { mode: 'shared' });
    h.attempt(30, 40, 50, { incarnation: h.b, mode: isBad ? 'exclusive' : 'shared' });
  }),
  breaks('exclusion', 'a signal is aborted late in an unpaused process', (h, isBad) => {
    if (!isBad) h.a.pauses.push({ fromAt: 100, untilAt: 2000 });
    h.attempt(10, 20, 2100, { signaledAt: 2000 });
    h.attempt(30, 1500, 1600, { incarnation: h.b });
  }),
  breaks('exclusion', 'close() lets a lock expire while its job runs', (h, isBad) => {
    const closeLimitAt = isBad ? 20_000 : 11_100;
    Object.assign(h.a, { closingAt: 11_000, closeLimitAt, closedAt: 13_010, endedAt: 13_020 });
    h.attempt(10_500, 10_510, 13_000, { signaledAt: 11_000.5 });
    h.attempt(10_600, 12_500, 12_600, { incarnation: h.b });
  }),
  breaks('lock-is-kept', 'a signal is aborted without a fault', (h, isBad) => {
    const at = isBad ? 11_000 : 1000;
    h.attempt(at, at + 10, at + 900, { signaledAt: at + 800 });
  }),
  breaks('signal-in-time', 'a signal is not aborted after missed renewals', (h, isBad) => {
    h.attempt(10, 20, 900, { silenceMs: isBad ? 700 : 600 });
  }),
  breaks('tokens-rise', 'a fencing token decreases', (h, isBad) => {
    h.attempt(10, 20, 30);
    h.attempt(40, 50, 60, isBad ? { token: 19 } : {});
  }),
  breaks('fencing', 'a released token is accepted', (h, isBad) => {
    h.applied('w', isBad ? 40 : 25, { token: h.attempt(10, 20, 30).token });
  }),
  breaks('fencing', 'a command is applied after one from the next holder', (h, isBad) => {
    const late = h.write('w', 25, { token: h.attempt(10, 20, 30).token });
    h.applied('v', 55, {
      incarnation: h.b,
      token: h.attempt(40, 50, 60, { incarnation: h.b }).token,
    });
    h.step(isBad ? late : null, 70);
  }),
  breaks('fencing', 'a held token is rejected', (h, isBad) => {
    const refused = { outcome: 'ERR_NOT_APPLIED', cause: 'ERR_LOCK_LOST' };
    h.write('w', isBad ? 25 : 40, { token: h.attempt(10, 20, 30).token, ...refused });
  }),
  breaks('first-come', 'a request overtakes one that is already queued', (h, isBad) => {
    h.attempt(10, 200, 210);
    if (isBad) h.query(20, { held: [ofA] });
    h.attempt(30, 100, 110, { incarnation: h.b });
  }),
  breaks('start-order', 'a later grant starts first in its process', (h, isBad) => {
    h.attempt(10, 30, 40, { token: 1 });
    h.attempt(11, 20, 40, { token: 2, name: 'y', incarnation: isBad ? h.a : h.b });
  }),
  breaks('passes-on', 'a released lock is handed over only after its TTL', (h, isBad) => {
    h.attempt(11_000, 11_010, 11_100);
    h.attempt(11_020, isBad ? 12_500 : 11_110, 12_600, { incarnation: h.b });
  }),
  breaks('passes-on', 'the lock of a dead process does not expire', (h, isBad) => {
    h.a.endedAt = 100;
    h.attempt(10, 20, NEVER);
    h.attempt(30, isBad ? 20_000 : 11_000, 21_000, { incarnation: h.b });
  }),
  breaks('if-available', 'a free lock is not granted', (h, isBad) => {
    h.attempt(10, 20, isBad ? 30 : 100);
    h.attempt(50, NEVER, NEVER, { ifAvailable: true, settledAt: 60 });
  }),
  breaks('if-available', 'the request waits', (h, isBad) => {
    h.attempt(11_000, 11_010, 12_000);
    h.attempt(11_020, 12_010, 12_020, { ifAvailable: isBad });
  }),
  breaks('if-available', 'the request is queued behind a holder', (h, isBad) => {
    h.attempt(10, 20, 100, { incarnation: h.b });
    h.attempt(30, 110, 120, { ifAvailable: isBad });
    h.query(40, { held: [{ ...ofA, clientId: 'b' }], pending: [ofA] });
  }),
  breaks('query-is-current', 'a holder is missing', (h, isBad) => {
    h.attempt(10, 20, 100);
    h.query(50, { incarnation: h.b, held: isBad ? [] : [ofA] });
  }),
  breaks('query-is-current', 'an accepted request is missing', (h, isBad) => {
    const cause = isBad ? 'ERR_ABORTED' : 'ERR_RESOURCE_EXHAUSTED';
    h.attempt(11_000, NEVER, NEVER, { outcome: 'ERR_NOT_APPLIED', cause, settledAt: 11_100 });
    h.query(11_010, {});
  }),
  breaks('query-is-current', 'a released lock is listed', (h, isBad) => {
    h.attempt(10, 20, 100);
    h.query(isBad ? 150 : 50, { incarnation: h.b, held: [ofA] });
  }),
  breaks('few-entries', 'one acquisition writes too many entries', (h, isBad) => {
    h.attempt(11_000, 11_010, 11_100);
    for (let count = isBad ? 100 : 2; count > 0; count -= 1) h.step(null, 11_100 - count);
  }),
  breaks('idle-log', 'the log keeps growing while idle', (h, isBad) => {
    h.step(null, h.endAt - (isBad ? 250 : 1000));
  }),
  breaks('job-result', 'the error of a job is lost', (h, isBad) => {
    h.attempt(10, 20, 30, { hasThrown: true, outcome: isBad ? 'ok' : 'ERR_JOB' });
  }),
  breaks('once-is-done', 'an interrupted job counts as done', (h, isBad) => {
    const lost = { signaledAt: isBad ? 800 : NEVER, outcome: 'ERR_OUTCOME_UNKNOWN' };
    h.attempt(10, 20, 900, { ...once, ...lost });
    h.attempt(30, NEVER, NEVER, { ...once, incarnation: h.b, settledAt: 1000 });
  }),
  breaks('once-only', 'a job runs again within its retention period', (h, isBad) => {
    h.attempt(10, 20, 30, once);
    h.attempt(40, isBad ? 5000 : 5040, 5050, { ...once, incarnation: h.b });
  }),
  breaks('once-only', 'a job that should be skipped runs again', (h, isBad) => {
    h.attempt(10, 20, 30, {
      ...once,
      skipsIfInterrupted: isBad,
      hasThrown: true,
      outcome: 'ERR_JOB',
    });
    h.attempt(40, 50, 60, { ...once, incarnation: h.b });
  }),
  breaks('close-waits', 'close() does not wait for a job', (h, isBad) => {
    Object.assign(h.a, { closingAt: 50, closeLimitAt: 1050, closedAt: isBad ? 60 : 110 });
    h.attempt(10, 20, 100, { signaledAt: 50.5 });
  }),
  breaks('close-waits', 'close() does not abort a signal', (h, isBad) => {
    Object.assign(h.a, { closingAt: 50, closeLimitAt: 1050, closedAt: 110 });
    h.attempt(10, 20, 100, isBad ? {} : once);
  }),
];
