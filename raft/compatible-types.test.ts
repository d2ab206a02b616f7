import { expectTypeOf, it } from 'vitest';
import type {
  ClosableReader,
  Config,
  FSMSnapshot,
  Future,
  LogLevel,
  MaybePromise,
  Raft,
  RaftNode,
  ReadableSnapshotSink,
  SnapshotMeta,
} from '../index.ts';

it('accepts lower case in the config without adding members to LogLevel', () => {
  expectTypeOf<LogLevel>().toEqualTypeOf<'TRACE' | 'DEBUG' | 'INFO' | 'WARN' | 'ERROR' | 'OFF'>();
  expectTypeOf<'info'>().toExtend<Config['logLevel']>();
});

it('promises a closable reader from Raft, but does not require one from a mock', () => {
  interface MockFuture extends Future<void> {
    open(): Promise<{ meta: SnapshotMeta; reader: AsyncIterable<Uint8Array> }>;
  }
  expectTypeOf<() => MockFuture>().toExtend<RaftNode['snapshot']>();
  type Opened = Awaited<ReturnType<ReturnType<Raft['snapshot']>['open']>>;
  expectTypeOf<Opened['reader']>().toEqualTypeOf<ClosableReader>();
});

it('exposes the code of an error, but does not require one from a mock', () => {
  const codeOf = async (future: Future) => (await future.error())?.code;
  expectTypeOf(codeOf).returns.resolves.toEqualTypeOf<string | undefined>();
  expectTypeOf<() => Promise<Error | null>>().toExtend<Future['error']>();
});

it('lets persist return the result of a write, without changing what a wrapper sees', () => {
  const snapshot: FSMSnapshot = { persist: (sink) => sink.write(Uint8Array.of(1)), release() {} };
  expectTypeOf<ReturnType<typeof snapshot.persist>>().toEqualTypeOf<MaybePromise<void>>();
  expectTypeOf<(sink: ReadableSnapshotSink) => Promise<void>>().toExtend<FSMSnapshot['persist']>();
});
