import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../dev/fixtures/transport/manual-clock.ts';
import {
  type Handshake,
  HandshakeScheduler,
  SOURCE_MS_PER_SECOND,
  TOTAL_MS_PER_SECOND,
  TURN_BUDGET_MS,
} from './handshake-scheduler.ts';

/** A scheduler on virtual time, with handshakes whose steps take a given time. */
function newHarness(maxHandshakes = 1000) {
  const clock = Object.assign(new ManualClock(), { cpuMs: (): number => clock.nowMs });
  const turns: (() => void)[] = [];
  clock.afterIO = (resume) => void turns.push(resume);
  const scheduler = new HandshakeScheduler(maxHandshakes, clock);
  const usedMs = new Map<string, number>();
  const evicted: string[] = [];
  const accepted: string[] = [];

  /** Adds a handshake with one step for each cost. `name` is its address, a slash and a label. */
  function add(name: string, costsMs: number[] = [], isMember = false): void {
    const [source = ''] = name.split('/');
    const handshake: Handshake = {
      source,
      get hasInput() {
        return costsMs.length > 0;
      },
      step() {
        const costMs = costsMs.shift() ?? 0;
        clock.nowMs += costMs;
        usedMs.set(source, (usedMs.get(source) ?? 0) + costMs);
        if (costsMs.length > 0) return false;
        if (isMember) accepted.push(name);
        else scheduler.remove(handshake);
        return isMember;
      },
      evict: () => void evicted.push(name),
      abort() {},
    };
    scheduler.add(handshake);
    scheduler.wake();
  }

  function turn(): void {
    for (const resume of turns.splice(0)) resume();
  }

  function runUntil(endMs: number, beforeTurn = () => {}): void {
    while (clock.nowMs < endMs) {
      beforeTurn();
      turn();
      clock.advance(1);
    }
  }
  return { clock, scheduler, usedMs, evicted, accepted, add, turn, runUntil };
}

describe('handshake pacing', () => {
  it('yields to the event loop however many handshakes arrive at once', () => {
    const { clock, add, turn } = newHarness();
    for (let i = 0; i < 100; i += 1) add(`host${i}`, [1]);
    turn();
    expect(clock.nowMs).toBe(TURN_BUDGET_MS);
    turn();
    expect(clock.nowMs).toBe(2 * TURN_BUDGET_MS);
  });

  it.each([false, true])(
    'bounds the time per second of all addresses (members: %s)',
    (isMember) => {
      const { usedMs, add, runUntil } = newHarness();
      for (let i = 0; i < 100; i += 1) add(`host${i}`, [50], isMember);
      runUntil(9000);
      // Nine seconds, plus the initial burst.
      const totalMs = [...usedMs.values()].reduce((sum, ms) => sum + ms);
      expect(Math.abs(totalMs - 10 * TOTAL_MS_PER_SECOND)).toBeLessThanOrEqual(50);
    },
  );

  it('bounds the time per second of one address, even if it reconnects', () => {
    const { usedMs, add, runUntil } = newHarness();
    let added = 0;
    runUntil(9000, () => {
      if ((usedMs.get('outsider') ?? 0) < added * 50) return;
      add('silent');
      add('outsider', [50]);
      added += 1;
    });
    expect(usedMs.get('outsider')).toBeGreaterThanOrEqual(10 * SOURCE_MS_PER_SECOND);
    expect(usedMs.get('outsider')).toBeLessThanOrEqual(10 * SOURCE_MS_PER_SECOND + 50);
  });

  it('serves a member at once while another address waits for its budget', () => {
    const { accepted, add, turn, runUntil } = newHarness();
    for (let i = 0; i < 100; i += 1) add('outsider', [150]);
    runUntil(3000);
    add('member', [1, 1], true);
    turn();
    expect(accepted).toEqual(['member']);
  });

  it('does not charge an address for handshakes that succeed', () => {
    const { accepted, add, runUntil } = newHarness();
    for (let i = 0; i < 200; i += 1) add(`proxy/${i}`, [4, 1], true);
    runUntil((200 * 5 * 1000) / TOTAL_MS_PER_SECOND);
    expect(accepted).toHaveLength(200);
  });

  it('does not charge for a process pause during a step', () => {
    const { clock, accepted, add, turn } = newHarness();
    clock.cpuMs = () => 0;
    add('member', [10_000, 1], true);
    turn();
    turn();
    expect(accepted).toEqual(['member']);
  });

  it('leaves no timer behind when it aborts all handshakes', () => {
    const { clock, scheduler, add, runUntil } = newHarness();
    add('outsider', [500, 500]);
    runUntil(600);
    expect(clock.pending).toBe(1);
    scheduler.abortAll();
    expect(clock.pending).toBe(0);
  });
});

describe('a backlog of started handshakes from several addresses', () => {
  it('does not hold up a member at another address', () => {
    const { clock, accepted, add, runUntil } = newHarness();
    for (let count = 0; count < 12; count += 1) {
      add(`attacker${count % 4}/${count}`, [0, ...Array(100).fill(5)]);
    }
    runUntil(500);
    add('member/1', [1, 1], true);
    runUntil(clock.nowMs + 200);
    expect(accepted).toEqual(['member/1']);
  });
});

describe('a backlog of members that give up and dial again', () => {
  const MEMBERS = 200;
  const PATIENCE_MS = 3000;
  const ROUND_TRIP_MS = 5;
  const SIGNATURE_MS = 10;

  it.each([
    ['one address', () => 'proxy'],
    ['an address each', (member: number) => `host${member}`],
  ])('is served at close to the full rate if they have %s', (_what, addressOf) => {
    const { clock, scheduler, runUntil } = newHarness(256);
    const connected = new Set<number>();
    function dial(member: number): void {
      const giveUpAtMs = clock.nowMs + PATIENCE_MS;
      let [hasInput, isStarted] = [true, false];
      const handshake: Handshake = {
        source: addressOf(member),
        get hasInput() {
          return hasInput;
        },
        step() {
          clock.nowMs += isStarted ? 1 : SIGNATURE_MS;
          hasInput = false;
          // The server finds out that a client has left only after it has answered.
          if (clock.nowMs >= giveUpAtMs) scheduler.remove(handshake);
          else if (isStarted) connected.add(member);
          else {
            clock.setTimer(ROUND_TRIP_MS, () => {
              hasInput = true;
              scheduler.wake();
            });
          }
          const isAuthenticated = isStarted;
          isStarted = true;
          return isAuthenticated;
        },
        evict() {},
        abort() {},
      };
      scheduler.add(handshake);
      scheduler.wake();
      clock.setTimer(PATIENCE_MS, () => void (connected.has(member) || dial(member)));
    }
    for (let member = 0; member < MEMBERS; member += 1) dial(member);
    const idealMs = (MEMBERS * (SIGNATURE_MS + 1) * 1000) / TOTAL_MS_PER_SECOND;
    runUntil(1.5 * idealMs);
    expect(connected.size).toBe(MEMBERS);
  });
});

describe('handshake quotas', () => {
  it('evicts the oldest handshake of the address that has the most', () => {
    const { evicted, add } = newHarness(4);
    add('member/1');
    add('member/2');
    for (let i = 1; i <= 4; i += 1) add(`outsider/${i}`);
    add('other/1');
    expect(evicted.slice(0, 2)).toEqual(['outsider/1', 'outsider/2']);
    expect(evicted).toHaveLength(3);
  });

  it('lets one address use every slot until another needs one', () => {
    const { evicted, add } = newHarness(4);
    for (let i = 1; i <= 4; i += 1) add(`proxy/${i}`);
    expect(evicted).toEqual([]);
    add('member/1');
    expect(evicted).toEqual(['proxy/1']);
  });

  it('evicts from the address that connects when two have equally many', () => {
    const { evicted, add } = newHarness(3);
    for (const name of ['member/1', 'member/2', 'outsider/1', 'outsider/2']) add(name);
    expect(evicted).toEqual(['outsider/1']);
  });

  it('accepts a new address when every address has one handshake', () => {
    const { evicted, add } = newHarness(2);
    for (const name of ['a', 'b', 'c']) add(name);
    expect(evicted).toEqual(['a']);
  });
});
