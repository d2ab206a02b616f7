import { NEVER } from './history.ts';
import { breaks } from './made-up-history.ts';

const ofA = { name: 'x', mode: 'exclusive', clientId: 'a' };
const once = { kind: 'once' } as const;

/** Cases about locks and jobs. */
export const LOCK_CASES = [
  breaks('exclusion', 'two jobs run together', (h, isBad) => {
    h.turn(10, 20, 100, { mode: 'shared' });
    h.turn(30, 40, 50, { life: h.b, mode: isBad ? 'exclusive' : 'shared' });
  }),
  breaks('exclusion', 'the signal comes too late, and no pause explains it', (h, isBad) => {
    if (!isBad) h.a.pauses.push({ fromAt: 100, untilAt: 2000 });
    h.turn(10, 20, 2100, { signalledAt: 2000 });
    h.turn(30, 1500, 1600, { life: h.b });
  }),
  breaks('exclusion', 'close() lets a lock end while its job runs', (h, isBad) => {
    const closeLimitAt = isBad ? 20_000 : 11_100;
    Object.assign(h.a, { closingAt: 11_000, closeLimitAt, closedAt: 13_010, endedAt: 13_020 });
    h.turn(10_500, 10_510, 13_000, { signalledAt: 11_000.5 });
    h.turn(10_600, 12_500, 12_600, { life: h.b });
  }),
  breaks('lock-is-kept', 'a signal is aborted without a fault', (h, isBad) => {
    const at = isBad ? 11_000 : 1000;
    h.turn(at, at + 10, at + 900, { signalledAt: at + 800 });
  }),
  breaks('signal-in-time', 'a holder that hears nothing is not told', (h, isBad) => {
    h.turn(10, 20, 900, { silenceMs: isBad ? 700 : 600 });
  }),
  breaks('tokens-rise', 'a token goes back', (h, isBad) => {
    h.turn(10, 20, 30);
    h.turn(40, 50, 60, isBad ? { token: 19 } : {});
  }),
  breaks('fencing', 'a released token is accepted', (h, isBad) => {
    h.applied('w', isBad ? 40 : 25, { token: h.turn(10, 20, 30).token });
  }),
  breaks('fencing', 'a command lands behind one of the next holder', (h, isBad) => {
    const late = h.write('w', 25, { token: h.turn(10, 20, 30).token });
    h.applied('v', 55, { life: h.b, token: h.turn(40, 50, 60, { life: h.b }).token });
    h.step(isBad ? late : null, 70);
  }),
  breaks('fencing', 'a held token is refused', (h, isBad) => {
    const refused = { outcome: 'ERR_NOT_APPLIED', cause: 'ERR_LOCK_LOST' };
    h.write('w', isBad ? 25 : 40, { token: h.turn(10, 20, 30).token, ...refused });
  }),
  breaks('first-come', 'a request overtakes one that has its place', (h, isBad) => {
    h.turn(10, 200, 210);
    if (isBad) h.query(20, { held: [ofA] });
    h.turn(30, 100, 110, { life: h.b });
  }),
  breaks('start-order', 'a later grant starts first in its process', (h, isBad) => {
    h.turn(10, 30, 40, { token: 1 });
    h.turn(11, 20, 40, { token: 2, name: 'y', life: isBad ? h.a : h.b });
  }),
  breaks('passes-on', 'a released lock waits for its ttl', (h, isBad) => {
    h.turn(11_000, 11_010, 11_100);
    h.turn(11_020, isBad ? 12_500 : 11_110, 12_600, { life: h.b });
  }),
  breaks('passes-on', 'the lock of a dead process does not end', (h, isBad) => {
    h.a.endedAt = 100;
    h.turn(10, 20, NEVER);
    h.turn(30, isBad ? 20_000 : 11_000, 21_000, { life: h.b });
  }),
  breaks('if-available', 'a free lock is not given', (h, isBad) => {
    h.turn(10, 20, isBad ? 30 : 100);
    h.turn(50, NEVER, NEVER, { ifAvailable: true, settledAt: 60 });
  }),
  breaks('if-available', 'the request waits', (h, isBad) => {
    h.turn(11_000, 11_010, 12_000);
    h.turn(11_020, 12_010, 12_020, { ifAvailable: isBad });
  }),
  breaks('if-available', 'the request is queued behind a holder', (h, isBad) => {
    h.turn(10, 20, 100, { life: h.b });
    h.turn(30, 110, 120, { ifAvailable: isBad });
    h.query(40, { held: [{ ...ofA, clientId: 'b' }], pending: [ofA] });
  }),
  breaks('query-is-current', 'a holder is missing', (h, isBad) => {
    h.turn(10, 20, 100);
    h.query(50, { life: h.b, held: isBad ? [] : [ofA] });
  }),
  breaks('query-is-current', 'a released lock is listed', (h, isBad) => {
    h.turn(10, 20, 100);
    h.query(isBad ? 150 : 50, { life: h.b, held: [ofA] });
  }),
  breaks('few-entries', 'a turn takes many entries', (h, isBad) => {
    h.turn(11_000, 11_010, 11_100);
    for (let count = isBad ? 100 : 2; count > 0; count -= 1) h.step(null, 11_100 - count);
  }),
  breaks('idle-log', 'the log grows until the end', (h, isBad) => {
    h.step(null, h.endAt - (isBad ? 250 : 1000));
  }),
  breaks('job-result', 'the error of a job is lost', (h, isBad) => {
    h.turn(10, 20, 30, { hasThrown: true, outcome: isBad ? 'ok' : 'ERR_JOB' });
  }),
  breaks('once-is-done', 'a job that was cut short counts as done', (h, isBad) => {
    const lost = { signalledAt: isBad ? 800 : NEVER, outcome: 'ERR_OUTCOME_UNKNOWN' };
    h.turn(10, 20, 900, { ...once, ...lost });
    h.turn(30, NEVER, NEVER, { ...once, life: h.b, settledAt: 1000 });
  }),
  breaks('once-only', 'a job runs again within keep', (h, isBad) => {
    h.turn(10, 20, 30, once);
    h.turn(40, isBad ? 5000 : 5040, 5050, { ...once, life: h.b });
  }),
  breaks('once-only', 'a job that was to be left runs again', (h, isBad) => {
    h.turn(10, 20, 30, { ...once, leaves: isBad, hasThrown: true, outcome: 'ERR_JOB' });
    h.turn(40, 50, 60, { ...once, life: h.b });
  }),
  breaks('close-waits', 'close() does not wait for a job', (h, isBad) => {
    Object.assign(h.a, { closingAt: 50, closeLimitAt: 1050, closedAt: isBad ? 60 : 110 });
    h.turn(10, 20, 100, { signalledAt: 50.5 });
  }),
  breaks('close-waits', 'close() does not abort a signal', (h, isBad) => {
    Object.assign(h.a, { closingAt: 50, closeLimitAt: 1050, closedAt: 110 });
    h.turn(10, 20, 100, isBad ? {} : once);
  }),
];
