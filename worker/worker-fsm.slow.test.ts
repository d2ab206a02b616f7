import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import process from 'node:process';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { BroadcastChannel, type Worker } from 'node:worker_threads';
import { beforeEach, describe, expect, expectTypeOf, it, onTestFinished } from 'vitest';
import { startReplica } from '../addons/replica/index.ts';
import { temporaryDirectory } from '../dev/fixtures/real-world.ts';
import { backupMeta } from '../dev/fixtures/runtime.ts';
import { startSoleVoter } from '../dev/fixtures/snapshot/sole-voter.ts';
import { ROOT } from '../dev/root.ts';
import {
  type FSM,
  getConfiguration,
  newRaft,
  recoverCluster,
  type SnapshotStore,
} from '../index.ts';
import { utf8 } from '../internal/bytes.ts';
import { type Clock, systemClock } from '../internal/time/clock.ts';
import { SHUTDOWN_TIMEOUT_MS } from '../raft/runtime/node-runner.ts';
import { newInmemSnapshotStore } from '../snapshot/index.ts';
import { typedFSM } from '../typed.ts';
import { newWorkerFSM } from './worker-fsm.ts';

/** Starts an FSM whose methods are the source text `methods`, in place of the default ones. */
function start(methods: string, maxHeapMiB?: number) {
  const source = `
    import fs from 'node:fs';
    import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
    const announce = (event) => new BroadcastChannel(event).postMessage(null);
    const seen = [];
    export default () => ({
      seen: () => seen,
      apply: ({ data }) => seen.push(Buffer.from(data).toString()),
      snapshot: () => ({ persist() {}, release() {} }),
      restore() {},
      ${methods}
    });`;
  const url = `data:text/javascript,${encodeURIComponent(source)}`;
  return newWorkerFSM(url, undefined, maxHeapMiB === undefined ? {} : { maxHeapMiB });
}

/** Resolves when the FSM announces `event`. */
async function announced(event: string): Promise<void> {
  const channel = new BroadcastChannel(event);
  await once(channel, 'message').finally(() => channel.close());
}

// Every test must end its threads.
beforeEach(() => {
  const threads: Worker[] = [];
  const track = (thread: Worker) => threads.push(thread);
  process.on('worker', track);
  onTestFinished(async () => {
    process.off('worker', track);
    await expect.poll(() => threads.filter(({ threadId }) => threadId !== -1)).toEqual([]);
  });
});

describe('commands', () => {
  it('leave the main thread free while one blocks', async () => {
    const flag = join(await temporaryDirectory(onTestFinished), 'continue');
    const fsm = await start(`apply() {
      announce('blocked');
      while (!fs.existsSync(${JSON.stringify(flag)}));
      return 'done';
    }`);
    const { raft } = await startSoleVoter(fsm);
    const blocked = announced('blocked');
    const command = raft.apply(utf8('slow'));
    await blocked;
    await raft.verifyLeader();
    writeFileSync(flag, '');
    expect(await command).toBe('done');
  });

  it('get data that can be transferred, and that does not keep their batch', async () => {
    const fsm = await start(`apply({ data }) {
      const { length, buffer } = data;
      return structuredClone(buffer, { transfer: [buffer] }).byteLength - length;
    }`);
    const { raft } = await startSoleVoter(fsm);
    const commands = [1, 200, 200, 9000].map((length) => raft.apply(new Uint8Array(length)));
    expect(await Promise.all(commands)).toEqual([0, 0, 0, 0]);
  });

  it.each([
    ['a function', '() => {}'],
    ['too deep for the main thread', 'Array(6000).fill().reduce((inner) => [inner], [])'],
  ])('get an error for a response that is %s, and the node keeps running', async (_what, value) => {
    const fsm = await start(`apply: ({ data }) => (data[0] === 1 ? ${value} : { ok: data[0] })`);
    const { raft } = await startSoleVoter(fsm);
    const responses = await Promise.all([0, 1, 2].map((byte) => raft.apply(Uint8Array.of(byte))));
    expect(responses).toMatchObject([{ ok: 0 }, { code: 'ERR_NOT_CLONEABLE' }, { ok: 2 }]);
    expect(raft.fatal).toBeNull();
  });

  it('name the failing entry of a batch, which skipEntries then skips', async () => {
    const methods = `apply({ data }) {
      if (data[0] === 1) throw new Error('poison');
      seen.push(data[0]);
    }`;
    const { raft, store } = await startSoleVoter(await start(methods));
    await Promise.allSettled([0, 1, 2].map((byte) => raft.apply(Uint8Array.of(byte))));
    const [entry = ''] = /\d+@\d+:\w+/.exec((await raft.stopped)?.message ?? '') ?? [];
    const fsm = await start(methods);
    await startSoleVoter(fsm, { store, config: { skipEntries: [entry] } });
    expect(await fsm.call('seen')).toEqual([0, 2]);
  });

  it('are not applied after a failure, even if their batches were already sent', async () => {
    const fsm = await start(`
      apply({ data }) {
        if (data[0] === 100) throw new Error('poison');
        if (data[0] > 100) seen.push(data[0]);
      },
      close() { throw new Error(\`applied [\${seen}]\`); }`);
    const { raft } = await startSoleVoter(fsm, { config: { maxAppendEntries: 4 } });
    const commands = Array.from({ length: 200 }, (_, byte) => raft.apply(Uint8Array.of(byte)));
    const errors = await Promise.all(commands.map((command) => command.error()));
    expect(errors.slice(0, 97)).toEqual(Array(97).fill(null));
    expect(errors.slice(100)).toEqual(Array(100).fill(raft.fatal));
    expect((await raft.shutdown().error())?.message).toBe('applied []');
  });

  it('stop the node if applyBatch returns too few results', async () => {
    const fsm = await start('applyBatch: (logs) => (logs[0].type === 0 ? [] : logs)');
    const { raft } = await startSoleVoter(fsm);
    await raft.apply(utf8('x')).error();
    expect(await raft.stopped).toMatchObject({ code: 'ERR_INVALID_FSM_RESULT' });
  });
});

describe('call', () => {
  it('runs between commands, and neither starves the other', async () => {
    const fsm = await start(`
      async apply() {
        seen.push('begin');
        await setImmediate();
        seen.push('end');
      },
      async read() {
        const before = seen.length;
        await setImmediate();
        return [before % 2, seen.length - before];
      }`);
    const { raft } = await startSoleVoter(fsm);
    const results = new Set<string>();
    let [commands, calls] = [0, 0];
    const isBusy = () => commands < 200 || calls < 200;
    const write = async () => {
      for (; isBusy(); commands += 1) await raft.apply(utf8('x'));
    };
    const read = async () => {
      for (; isBusy(); calls += 1) results.add(String(await fsm.call('read')));
    };
    await Promise.all([write, write, write, read, read, read].map((loop) => loop()));
    expect([...results]).toEqual(['0,0']);
  });

  it('does not hold back the response of the command that it waits for', async () => {
    const flag = join(await temporaryDirectory(onTestFinished), 'continue');
    const fsm = await start(`
      async apply() {
        announce('applying');
        await sleep(200);
      },
      block() { while (!fs.existsSync(${JSON.stringify(flag)})); }`);
    const { raft } = await startSoleVoter(fsm);
    const applying = announced('applying');
    const command = raft.apply(utf8('x'));
    await applying;
    const call = fsm.call('block');
    await command;
    writeFileSync(flag, '');
    await call;
  });

  it('fails only its caller', async () => {
    const fsm = await start(`
      echo: (value) => value,
      fail() { throw Object.assign(new RangeError('no row'), { code: 'E_ROW' }); },
      statement: () => ({ run() {} }),
      close() {}`);
    const { raft } = await startSoleVoter(fsm);
    const failures = [
      fsm.call('fail'),
      fsm.call('statement'),
      fsm.call('echo', () => {}),
      ...['missing', 'constructor', 'apply', 'restore', 'close'].map((name) => fsm.call(name)),
    ];
    const codes = await Promise.all(failures.map((failure) => failure.catch(({ code }) => code)));
    expect(codes).toEqual(['E_ROW', 'ERR_NOT_CLONEABLE', ...Array(6).fill('ERR_INVALID_ARGUMENT')]);
    await raft.apply(utf8('x'));
    expect(await fsm.call('echo', Buffer.from('x'))).toEqual(Buffer.from('x'));
  });

  it('never sees the state that a failed command has left', async () => {
    const fsm = await start(`async apply() {
      seen.push('half');
      announce('applying');
      await sleep(50);
      throw new Error('failed');
    }`);
    const { raft } = await startSoleVoter(fsm);
    const applying = announced('applying');
    void raft.apply(utf8('x'));
    await applying;
    await expect(fsm.call('seen')).rejects.toMatchObject({ code: 'ERR_FSM_WORKER' });
  });

  it('is checked against the type of the FSM', async () => {
    interface Stock extends FSM {
      readonly limit: number;
      countOf(item: string): Promise<number>;
    }
    const fsm = await newWorkerFSM<Stock>(
      'data:text/javascript,export default () => ({apply(){}, snapshot(){}, restore(){}, countOf: () => 1})',
    );
    expectTypeOf(await fsm.call('countOf', 'apples')).toEqualTypeOf<number>();
    expectTypeOf<Parameters<typeof fsm.call>>().toEqualTypeOf<['countOf', string]>();
    await fsm.close();
  });
});

describe('snapshots', () => {
  it('stream many small writes and one large write in both directions', async () => {
    const fsm = await start(`
      snapshot: () => ({
        async persist(sink) {
          for (let count = 0; count < 100_000; count += 1) await sink.write(Uint8Array.of(count));
          await sink.write(new Uint8Array(3_000_000).fill(7));
        },
        release() {},
      }),
      async restore(reader) {
        let sum = 0;
        for await (const chunk of reader) for (const byte of chunk) sum += byte;
        seen.push([reader.count(), sum]);
      }`);
    const { raft } = await startSoleVoter(fsm);
    const snapshot = raft.snapshot();
    await snapshot;
    const bytes = await buffer((await snapshot.open()).reader);
    await raft.restore(backupMeta(bytes.length), Readable.from([bytes]));
    expect(await fsm.call('seen')).toEqual([[3_100_000, 12_742_320 + 21_000_000]]);
  });

  it('can be restored by an FSM that abandons a stalled read', async () => {
    const fsm = await start(`async restore(reader) {
      const chunks = reader[Symbol.asyncIterator]();
      seen.push((await chunks.next()).value.length);
      chunks.next();
      await chunks.return();
    }`);
    async function* stalled() {
      yield utf8('state');
      await new Promise(() => {});
    }
    await fsm.restore(stalled());
    for (const _ of [1, 2, 3]) expect(await fsm.call('seen')).toEqual([5]);
    await fsm.close();
  });

  it('are not restored if the FSM ignores a failed read', async () => {
    const fsm = await start(`async restore(reader) {
      try { for await (const chunk of reader) seen.push(chunk.length); } catch {}
    }`);
    async function* corrupt() {
      yield utf8('half');
      throw new Error('CRC mismatch');
    }
    await expect(fsm.restore(corrupt())).rejects.toThrow('CRC mismatch');
    await expect(fsm.call('seen')).rejects.toMatchObject({ code: 'ERR_FSM_WORKER' });
    await fsm.close();
  });

  /** Writes slowly until a write fails. Like Go code, it does not await `cancel`. */
  const ENDLESS = `snapshot: () => ({
    async persist(sink) {
      announce('persisting');
      try {
        for (;;) await sink.write(Uint8Array.of(1)).then(() => sleep(1));
      } catch (error) {
        seen.push(error.code);
        sink.cancel();
        return error;
      }
    },
    release: () => seen.push('release'),
  })`;

  it('are written while commands continue, and see a failed write', async () => {
    const snaps: SnapshotStore = newInmemSnapshotStore();
    const create = snaps.create.bind(snaps);
    let isFull = false;
    snaps.create = async (...parameters) =>
      Object.assign(await create(...parameters), {
        write: async ({ length }: Uint8Array) => {
          if (isFull) throw Object.assign(new Error('disk full'), { code: 'ENOSPC' });
          return length;
        },
      });
    const fsm = await start(ENDLESS);
    const { raft } = await startSoleVoter(fsm, { snaps });
    const persisting = announced('persisting');
    const snapshot = raft.snapshot();
    await persisting;
    await raft.apply(utf8('meanwhile'));
    isFull = true;
    expect((await snapshot.error())?.message).toBe('failed to persist snapshot: disk full');
    expect(await fsm.call('seen')).toEqual(['meanwhile', 'ENOSPC', 'release']);
    expect([await snaps.list(), raft.fatal]).toEqual([[], null]);
  });

  it('take turns with commands, even if their writes never fill a chunk', async () => {
    const fsm = await start(`snapshot: () => ({
      async persist(sink) {
        announce('persisting');
        while (seen.length === 0) await sink.write(new Uint8Array());
      },
      release() {},
    })`);
    const { raft } = await startSoleVoter(fsm);
    const persisting = announced('persisting');
    const snapshot = raft.snapshot();
    await persisting;
    await raft.apply(utf8('meanwhile'));
    expect(await snapshot.error()).toBeNull();
  });

  it('see a shutdown, and are released before the FSM is closed', async () => {
    const fsm = await start(`${ENDLESS}, close() { throw new Error(seen.join()); }`);
    const { raft } = await startSoleVoter(fsm);
    const persisting = announced('persisting');
    void raft.snapshot();
    await persisting;
    expect((await raft.shutdown().error())?.message).toBe('ERR_RAFT_SHUTDOWN,release');
  });
});

describe('a thread that fails', () => {
  it.each([
    ['exits', 'process.exit(7)', /exited/],
    ['has an uncaught error', "throw new Error('in a timer')", /in a timer.*data:text/s],
    ['runs out of heap', "for (;;) seen.push(JSON.parse('[{}, {}]'))", /memory/],
  ])('stops an idle node if it %s', async (_what, code, stack) => {
    const methods = `
      later() { globalThis.setTimeout(() => { ${code}; }, 20); }`;
    const fsm = await start(methods, 32);
    const { raft } = await startSoleVoter(fsm);
    await fsm.call('later').catch(() => {});
    const cause = { stack: expect.stringMatching(stack) };
    expect(await raft.stopped).toMatchObject({ code: 'ERR_FSM_WORKER', cause });
    await expect(fsm.call('seen')).rejects.toMatchObject({ code: 'ERR_FSM_WORKER' });
  });

  it('is ended if an uncaught error leaves a method waiting forever', async () => {
    const fsm = await start(
      `hang: () => new Promise(() => void Promise.reject(new Error('a bug')))`,
    );
    await expect(fsm.call('hang')).rejects.toThrow(/uncaught error.*a bug/);
  });

  it('fails the pending commands and calls', async () => {
    const fsm = await start('apply: () => sleep(20).then(() => process.exit(7))');
    const { raft } = await startSoleVoter(fsm);
    const command = raft.apply(utf8('x'));
    const read = async () => {
      for (;;) await fsm.call('seen');
    };
    await expect(read()).rejects.toMatchObject({ code: 'ERR_FSM_WORKER' });
    expect(await command.error()).toEqual(raft.fatal);
    expect(raft.fatal?.message).toMatch(/thread has stopped: .*code: 7/);
  });
});

describe('the lifetime of a worker FSM', () => {
  it('ends with its node, after the FSM has closed', async () => {
    const closed = join(await temporaryDirectory(onTestFinished), 'closed');
    const fsm = await start(
      `close: () => sleep(20).then(() => fs.writeFileSync(${JSON.stringify(closed)}, ''))`,
    );
    const { raft, config, store, snaps, transport } = await startSoleVoter(fsm);
    await raft.shutdown();
    expect(existsSync(closed)).toBe(true);
    const again = newRaft(config, fsm, store, store, snaps, transport);
    await expect(again).rejects.toThrow('call newWorkerFSM() once for each newRaft()');
  });

  it('belongs to one node', async () => {
    const fsm = await start('');
    await startSoleVoter(fsm);
    await expect(startSoleVoter(fsm)).rejects.toThrow('already passed to newRaft()');
  });

  it('ends when the shutdown times out on a stuck FSM', async () => {
    const fsm = await start('hang: () => new Promise(() => {})');
    const clock: Clock = Object.assign(Object.create(systemClock), {
      setTimer: (delayMs: number, fire: () => void) =>
        systemClock.setTimer(delayMs === SHUTDOWN_TIMEOUT_MS ? 1 : delayMs, fire),
    });
    const { raft } = await startSoleVoter(fsm, { config: { clock } });
    const call = fsm.call('hang').catch(({ code }) => code);
    expect(await raft.shutdown().error()).toMatchObject({ code: 'ERR_SHUTDOWN_INCOMPLETE' });
    expect(await call).toBe('ERR_FSM_WORKER');
  });

  it('stops a running node if it is closed', async () => {
    const fsm = await start('');
    const { raft } = await startSoleVoter(fsm);
    await fsm.close();
    expect(await raft.stopped).toMatchObject({ message: expect.stringContaining('is closed') });
  });

  it('can consist of getConfiguration and recoverCluster', async () => {
    const { raft, config, store, snaps, transport } = await startSoleVoter(await start(''));
    await raft.apply(utf8('x'));
    await raft.shutdown();
    const fsm = await start('');
    const members = await getConfiguration(config, fsm, store, store, snaps, transport);
    await recoverCluster(config, fsm, store, store, snaps, transport, members);
    expect([await fsm.call('seen'), (await snaps.list()).length]).toEqual([['x'], 1]);
    await fsm.close();
  });

  /** Runs `then` in a new process, with a worker FSM named `fsm`. */
  function runProcess(methods: string, then: string) {
    const module = `export default () => ({ apply() {}, snapshot() {}, restore() {}, ${methods} })`;
    const program = `
      import { newWorkerFSM } from 'quorate/worker';
      const fsm = await newWorkerFSM('data:text/javascript,${encodeURIComponent(module)}', null, { maxHeapMiB: 32 });
      ${then}`;
    const options = { cwd: ROOT, encoding: 'utf8', timeout: 120_000 } as const;
    return spawnSync(process.execPath, ['--input-type=module', '--eval', program], options);
  }

  it('does not keep the process alive', () => {
    const methods = 'tick() { setInterval(() => {}, 1000); console.log("ticking"); }';
    expect(runProcess(methods, 'await fsm.call("tick")')).toMatchObject({
      status: 0,
      stdout: 'ticking\n',
    });
  });

  const urlOf = (name: string) =>
    JSON.stringify(pathToFileURL(createRequire(import.meta.url).resolve(name)).href);

  it('includes what pino logs just before the thread exits', () => {
    const methods = `async fail() {
      const log = (await import(${urlOf('pino')})).default();
      for (let count = 0; count < 10; count += 1) log.error("last words");
      process.exit(1);
    }`;
    const { stdout } = runProcess(methods, 'await fsm.call("fail").catch(() => {})');
    expect(stdout.match(/last words/g)).toHaveLength(10);
  });

  it('outlasts an lmdb transaction during which an error goes uncaught', async () => {
    const path = JSON.stringify(await temporaryDirectory(onTestFinished));
    const methods = `
      async write() {
        this.db = (await import(${urlOf('lmdb')})).default.open(${path});
        await this.db.transaction(() => new Promise((resolve) => {
          this.db.put("key", "committed");
          setTimeout(() => { resolve(); throw new Error("a bug"); });
        }));
      },
      close() { console.log(this.db.get("key")); return this.db.close(); }`;
    const ended = runProcess(methods, 'await fsm.call("write"); await fsm.close()');
    expect(ended).toMatchObject({ status: 0, stdout: 'committed\n' });
  });

  it.each(['process.exit(7)', 'for (const all = []; ; ) all.push([{}])'])(
    'includes what the thread prints just before %s',
    (failure) => {
      const methods = `fail() { for (const n of [1, 2, 3]) { console.log(n); console.error(-n); } ${failure} }`;
      const { stdout, stderr } = runProcess(
        methods,
        'await fsm.call("fail").catch(() => process.exit())',
      );
      expect([stdout, stderr]).toEqual(['1\n2\n3\n', '-1\n-2\n-3\n']);
    },
  );
});

describe('newWorkerFSM', () => {
  it.each([
    ['checkCommand() {}', 'cannot have checkCommand()'],
    ['restore: undefined', 'restore'],
    ["x: (() => { throw new Error('no database'); })()", 'no database'],
  ])('rejects an FSM with %s', async (methods, text) => {
    await expect(start(methods)).rejects.toMatchObject({
      code: 'ERR_FSM_WORKER',
      message: expect.stringMatching(new RegExp(`: [^%]*${text.replace('()', '')}[^%]*$`)),
    });
  });

  it('returns an FSM that typed state machines and replicas reject', async () => {
    const machine = Object(await start(''));
    expect(() => typedFSM(machine)).toThrow('was created by newWorkerFSM()');
    const replica = startReplica({ cluster: 'x', join: [], voter: false, machine });
    await expect(replica).rejects.toThrow('was created by newWorkerFSM()');
    await machine.close();
  });
});
