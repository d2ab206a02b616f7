import { describe, expect, it, vi } from 'vitest';
import { type RunningServer, ScriptedCluster } from '../../../dev/sim/cluster/scripted-cluster.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { MAX_ADDRESSES } from './seeds.ts';

const NAME = 'sim:all';
const [A, B, C] = ['sim:a', 'sim:b', 'sim:c'];

/** A name's addresses, the cached ones of a name whose lookup fails, or a lookup that hangs. */
type Records = string[] | { readonly cached: string[] } | 'hangs';

/** Gives a server a resolver. Other addresses resolve to themselves. */
function publish({ raft }: RunningServer, names: Record<string, Records>) {
  const { trans } = raft.access.dependencies;
  return vi.spyOn(trans, 'resolveAll').mockImplementation(async (peer, { isFresh }) => {
    const records = names[peer.address] ?? [peer.address];
    if (records === 'hangs') return new Promise(() => {});
    if ('cached' in records && isFresh) throw new Error('EAI_AGAIN');
    const all = 'cached' in records ? records.cached : records;
    return all.map((address) => ({ address, target: address }));
  });
}

function unused(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `sim:${at}`);
}

describe('join', () => {
  it.each<[string, Record<string, Records>, string[]]>([
    ['a name that lists this server first', { [NAME]: [B, C, A] }, [NAME]],
    ['the cached addresses of a name', { [NAME]: { cached: [B, A] } }, [NAME]],
    ['another seed while a lookup hangs', { [NAME]: 'hangs' }, [NAME, A]],
    ['the last address of a huge answer', { [NAME]: [...unused(2 * MAX_ADDRESSES), A] }, [NAME]],
  ])('finds the cluster through %s', async (_, names, seeds) => {
    const sim = new ScriptedCluster();
    const [a, b] = [await sim.found('a'), await sim.start('b')];
    sim.world.network.redirect(B, NAME, B);
    publish(b, names);
    await sim.call(b, () => b.cluster.join(seeds, { timeout: 9000 }));
    expect(a.members).toEqual(['a', 'b']);
  });

  it('logs a seeds function that hangs, and calls it again', async () => {
    const sim = new ScriptedCluster();
    const warn = vi.fn();
    await sim.found('a');
    const b = await sim.start('b', { logger: { ...silentLogger, warn } });
    const seeds = vi.fn(async () => [A]).mockReturnValueOnce(new Promise(() => {}));
    await sim.call(b, () => b.cluster.join(seeds, { timeout: 9000 }));
    const reason = 'the seeds function did not return within 5000 ms';
    expect(warn).toHaveBeenCalledWith({ reason }, 'waiting to join the cluster');
  });

  it.each([5100, 12_000])('uses a seeds function that always takes %i ms', async (delayMs) => {
    const sim = new ScriptedCluster();
    const [a, b] = [await sim.found('a'), await sim.start('b')];
    const seeds = () => {
      const answer = Promise.withResolvers<string[]>();
      b.process.setTimer(delayMs, () => answer.resolve([A]));
      return answer.promise;
    };
    await sim.call(b, () => b.cluster.join(seeds, { timeout: 30_000 }));
    expect(a.members).toEqual(['a', 'b']);
  });
});

/** `a` calls `init` with one name, while `b` runs and `c` is down. */
interface Situation {
  readonly names?: Record<string, Records>;
  /** Where a dial of each address arrives. */
  readonly routes: Record<string, string>;
  /** The addresses that servers advertise, if not their own. */
  readonly advertised?: { readonly a?: string; readonly b?: string };
  readonly hasData?: boolean;
  readonly error?: readonly [code: string, text: string];
}

const SITUATIONS: Record<string, Situation> = {
  'refuses if any address has data': {
    names: { [NAME]: [A, C, B] },
    routes: { [NAME]: A },
    hasData: true,
    error: ['ERR_CANT_BOOTSTRAP', 'sim:b already belongs'],
  },
  'waits for an address that is down': {
    names: { [NAME]: [A, B, C] },
    routes: { [NAME]: B },
    error: ['ERR_TIMEOUT', 'cannot confirm that sim:c is empty'],
  },
  'waits for a server that is down in both families': {
    names: { [NAME]: [B, C, '[b]', '[c]'] },
    routes: { [NAME]: B, '[b]': B },
    error: ['ERR_TIMEOUT', 'cannot confirm that sim:c is empty'],
  },
  'waits if only the smaller family answers': {
    names: { [NAME]: [B, '[c]', '[d]'] },
    routes: { [NAME]: B },
    error: ['ERR_TIMEOUT', 'cannot confirm that [c] is empty'],
  },
  'does not trust cached addresses': {
    names: { [NAME]: { cached: [A, B] } },
    routes: { [NAME]: A },
    error: ['ERR_TIMEOUT', 'EAI_AGAIN'],
  },
  'names a lookup that hangs': {
    names: { [NAME]: 'hangs' },
    routes: { [NAME]: A },
    error: ['ERR_TIMEOUT', 'sim:all was not resolved'],
  },
  'refuses a load balancer that picks this server': {
    routes: { [NAME]: A },
    error: ['ERR_INVALID_ADDRESS', 'leads to a at sim:a'],
  },
  'refuses a load balancer that picks another server': {
    routes: { [NAME]: B },
    error: ['ERR_INVALID_ADDRESS', 'leads to b at sim:b'],
  },
  'refuses a load balancer with several addresses': {
    names: { [NAME]: ['sim:x', 'sim:y'] },
    routes: { [NAME]: A, 'sim:x': A, 'sim:y': A },
    error: ['ERR_INVALID_ADDRESS', 'leads to a at sim:a'],
  },
  'refuses a huge answer': {
    names: { [NAME]: [A, ...unused(MAX_ADDRESSES)] },
    routes: { [NAME]: A },
    error: ['ERR_INVALID_ADDRESS', `has ${MAX_ADDRESSES + 1} addresses`],
  },
  'accepts a name for all servers': { names: { [NAME]: [A, B] }, routes: { [NAME]: A } },
  'accepts a name for this server alone': { names: { [NAME]: [A] }, routes: { [NAME]: A } },
  'accepts a server that listens on one of two families': {
    names: { [NAME]: ['[b]', B] },
    routes: { [NAME]: B },
  },
  'accepts servers that answer at two addresses': {
    names: { [NAME]: [A, B, '[a]', '[b]'] },
    routes: { [NAME]: B, '[a]': A, '[b]': B },
  },
  'accepts servers that advertise names, of which its own means loopback': {
    names: { [NAME]: [A, B], 'sim:host-a': ['sim:loopback'], 'sim:host-b': [B] },
    advertised: { a: 'sim:host-a', b: 'sim:host-b' },
    routes: { [NAME]: A },
  },
  'accepts an advertised address behind a proxy, without a lookup': {
    names: { [NAME]: 'hangs' },
    advertised: { b: NAME },
    routes: { [NAME]: B },
  },
};

describe('init', () => {
  it.each(Object.entries(SITUATIONS))('%s', async (_, situation) => {
    const { names = {}, routes, advertised = {}, hasData, error } = situation;
    const sim = new ScriptedCluster();
    const a = await sim.start('a', { advertise: advertised.a ?? A });
    await (hasData ? sim.found('b') : sim.start('b', { advertise: advertised.b ?? B }));
    for (const [to, actual] of Object.entries(routes)) sim.world.network.redirect(A, to, actual);
    publish(a, names);
    const failure = await sim.call(a, () => a.cluster.init([NAME]).error());
    expect(failure?.code).toBe(error?.[0]);
    expect(failure?.message ?? '').toContain(error?.[1] ?? '');
    expect(a.raft.lastIndex() > 0).toBe(error === undefined);
  });

  it('calls a seeds function again that hangs', async () => {
    const sim = new ScriptedCluster();
    const a = await sim.start('a');
    const seeds = vi.fn(async () => [A]).mockReturnValueOnce(new Promise(() => {}));
    await sim.call(a, () => a.cluster.init(seeds));
    expect(a.members).toEqual(['a']);
  });
});
