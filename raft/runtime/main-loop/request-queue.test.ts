import { describe, expect, it } from 'vitest';
import { recordingLogger } from '../../../dev/fixtures/core.ts';
import { VirtualTime } from '../../../dev/fixtures/runtime.ts';
import { ErrEnqueueTimeout, ErrRaftShutdown } from '../../errors.ts';
import { type QueuedRequest, RequestQueue } from './request-queue.ts';

function setUp() {
  const time = new VirtualTime();
  const { log, lines } = recordingLogger();
  const queue = new RequestQueue<QueuedRequest>(time.clock, log);
  const rejected: string[] = [];
  const request = (name: string, deadlineMs = 0, sizeBytes = 1) => ({
    deadlineMs,
    sizeBytes,
    isCanceled: false,
    reject: (error: Error) => void rejected.push(`${name}: ${error.message}`),
  });
  const cancel = (item: ReturnType<typeof request>): void => {
    item.isCanceled = true;
    queue.cancel(item);
  };
  return { time, room: queue, refused: rejected, request, cancel, lines };
}

describe('RequestQueue', () => {
  it('returns requests in FIFO order', () => {
    const { room: queue, request } = setUp();
    const requests = [request('a'), request('b'), request('c')];
    for (const item of requests) expect(queue.enqueue(item)).toBe(true);
    expect(queue.length).toBe(3);
    expect([queue.dequeue(), queue.dequeue(), queue.dequeue(), queue.dequeue()]).toEqual([
      ...requests,
      undefined,
    ]);
  });

  it('accepts a late request at its first chance to be dequeued', async () => {
    const { time, room: queue, refused: rejected, request } = setUp();
    const late = request('late', 10);
    queue.enqueue(late);
    await time.pass(11);
    expect([queue.dequeue(), rejected]).toEqual([late, []]);
  });

  it('does not let the timer of an earlier request expire one from the current turn', async () => {
    const { time, room: queue, request } = setUp();
    queue.enqueue(request('earlier', 10));
    queue.watchDeadlines();
    const late = request('late', 10);
    let dequeued: QueuedRequest | undefined;
    time.clock.setTimer(10, () => {
      queue.dequeue();
      queue.enqueue(late);
      time.clock.afterIO(() => {
        dequeued = queue.dequeue();
      });
    });
    await time.pass(20);
    expect(dequeued).toBe(late);
  });

  it('rejects at the deadline even if nothing is dequeued', async () => {
    const { time, room: queue, refused: rejected, request } = setUp();
    queue.enqueue(request('a', 30));
    queue.enqueue(request('never'));
    queue.enqueue(request('b', 20));
    queue.watchDeadlines();
    await time.pass(25);
    expect(rejected).toEqual([`b: ${ErrEnqueueTimeout.message}`]);
    await time.pass(25);
    expect(rejected).toHaveLength(2);
    expect(queue.length).toBe(1);
  });

  it('honors the earlier deadline of a request that was enqueued later', async () => {
    const { time, room: queue, refused: rejected, request } = setUp();
    queue.enqueue(request('long', 10_000));
    queue.watchDeadlines();
    await time.pass(1);
    queue.enqueue(request('short', 100));
    queue.watchDeadlines();
    await time.pass(150);
    expect(rejected).toEqual([`short: ${ErrEnqueueTimeout.message}`]);
  });

  it('rejects at the deadline although the main loop wakes up in every turn', async () => {
    const { time, room: queue, refused: rejected, request } = setUp();
    queue.enqueue(request('a', 10));
    const wakeUp = (): void => {
      queue.watchDeadlines();
      time.clock.setTimer(1, wakeUp);
    };
    wakeUp();
    await time.pass(15);
    expect(rejected).toHaveLength(1);
  });

  it('does not scan a long queue once for each deadline', async () => {
    const { time, room: queue, refused: rejected, request } = setUp();
    let scans = 0;
    queue.enqueue({
      ...request('patient'),
      get isCanceled() {
        scans += 1;
        return false;
      },
    });
    for (let i = 0; i < 50_000; i += 1) queue.enqueue(request('patient'));
    for (let ms = 1; ms <= 100; ms += 1) queue.enqueue(request('hurried', ms));
    queue.watchDeadlines();
    await time.pass(130);
    expect(rejected).toHaveLength(100);
    expect(scans).toBeLessThan(10);
  });

  it('keeps the order when requests are canceled', async () => {
    const { time, room: queue, request } = setUp();
    const a = request('a');
    const c = request('c');
    queue.enqueue(a);
    queue.enqueue(request('b', 10));
    queue.enqueue(c);
    queue.watchDeadlines();
    await time.pass(20);
    expect([queue.dequeue(), queue.dequeue()]).toEqual([a, c]);
  });

  it('rejects immediately at 256 MiB, counting 512 extra bytes for each request', () => {
    const byCount = setUp();
    for (let i = 0; i < 262_144; i += 1) byCount.room.enqueue(byCount.request(`${i}`, 0, 512));
    expect(byCount.room.enqueue(byCount.request('one too many'))).toBe(false);
    expect(byCount.refused).toEqual([`one too many: ${ErrEnqueueTimeout.message}`]);

    const byBytes = setUp();
    const large = 200 * 1024 * 1024;
    expect(byBytes.room.enqueue(byBytes.request('a', 0, large))).toBe(true);
    expect(byBytes.room.enqueue(byBytes.request('b', 0, large))).toBe(true);
    expect(byBytes.room.enqueue(byBytes.request('c', 0, 1))).toBe(false);
    byBytes.room.dequeue();
    expect(byBytes.room.enqueue(byBytes.request('d', 0, 1))).toBe(true);
  });

  it('logs an error once a minute while it is full', async () => {
    const { time, room: queue, request, lines } = setUp();
    queue.enqueue(request('large', 0, 256 * 1024 * 1024));
    expect(lines).toEqual([]);
    for (let i = 0; i < 100; i += 1) queue.enqueue(request('rejected'));
    expect(lines).toEqual([expect.stringMatching(/^error: rejecting requests because too many/)]);
    await time.pass(60_000);
    queue.enqueue(request('rejected'));
    expect(lines).toHaveLength(2);
  });

  it('frees the capacity for each canceled request', () => {
    const { room: queue, refused: rejected, request, cancel } = setUp();
    const requests = Array.from({ length: 65_536 }, (_, i) => request(`${i}`, 0, 4096 - 512));
    for (const item of requests) queue.enqueue(item);
    const [first, ...others] = requests;
    if (first === undefined) throw new Error('expected requests');
    expect(queue.enqueue(request('one too many'))).toBe(false);
    cancel(first);
    expect(queue.enqueue(request('in its place', 0, 4096 - 512))).toBe(true);
    expect(queue.enqueue(request('one too many'))).toBe(false);
    for (const item of others) cancel(item);
    expect(queue.length).toBe(1);
    expect(queue.enqueue(request('large', 0, 256 * 1024 * 1024 - 4096))).toBe(true);
    expect(rejected).toHaveLength(2);
  });

  it('skips canceled requests without rejecting them again', async () => {
    const { time, room: queue, refused: rejected, request, cancel } = setUp();
    const requests = ['a', 'b', 'c', 'd', 'e'].map((name) => request(name, 20));
    for (const item of requests) queue.enqueue(item);
    queue.watchDeadlines();
    const [a, b, , , e] = requests;
    for (const item of [b, e]) if (item !== undefined) cancel(item);
    expect([queue.length, queue.dequeue(), queue.length]).toEqual([3, a, 2]);
    await time.pass(30);
    expect(rejected.map((text) => text.slice(0, 2))).toEqual(['c:', 'd:']);
    expect([queue.length, queue.dequeue()]).toEqual([0, undefined]);
  });

  it('empties the queue and cancels its timer on rejectAll', async () => {
    const { time, room: queue, refused: rejected, request } = setUp();
    queue.enqueue(request('a', 50));
    queue.enqueue(request('b'));
    queue.watchDeadlines();
    queue.rejectAll(ErrRaftShutdown);
    expect(queue.length).toBe(0);
    const { eventsRun } = time.scheduler;
    await time.pass(100);
    expect(rejected.map((text) => text.slice(0, 2))).toEqual(['a:', 'b:']);
    expect(time.scheduler.eventsRun).toBe(eventsRun);
  });
});
