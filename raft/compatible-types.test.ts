import { expectTypeOf, it } from 'vitest';
import type {
  ClosableReader,
  Config,
  Future,
  LogLevel,
  Raft,
  RaftNode,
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
