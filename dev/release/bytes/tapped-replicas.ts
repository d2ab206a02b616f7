import type { Backup } from '../../../addons/admin/archive/archive.ts';
import { openWithAdmin } from '../../../addons/replica/admin/open-with-admin.ts';
import { assembleReplica, type Platform } from '../../../addons/replica/assemble.ts';
import type { Machine } from '../../../addons/replica/map/replicated-map.ts';
import type { AllReplicaOptions } from '../../../addons/replica/options.ts';
import { utf8ToString } from '../../../internal/bytes.ts';
import { silentLogger } from '../../../internal/log/logger.ts';
import { seededRandom } from '../../../internal/random.ts';
import type { Clock } from '../../../internal/time/clock.ts';
import { Timestamp } from '../../../internal/time/timestamp.ts';
import { type Log, LogType } from '../../../raft/ports/log.ts';
import { newInmemSnapshotStore } from '../../../snapshot/inmem-snapshot-store.ts';
import { InmemStore } from '../../../store/inmem-store.ts';
import { allBytes } from '../../../testing/kit/all-bytes.ts';
import { newVirtualClock } from '../../../testing/kit/virtual-clock.ts';
import type { ChannelLike } from '../../../transport/message/channel-like.ts';
import { type ChannelMessage, decodeMessage } from '../../../transport/message/message.ts';
import {
  type MessageStreamLayer,
  newMessageStreamLayer,
} from '../../../transport/message/message-stream-layer.ts';
import { newNetworkTransportWithConfig } from '../../../transport/network/new-network-transport.ts';

/** A store that records every command and stable key written to it. */
export class TappedStore extends InmemStore {
  readonly snapshots = newInmemSnapshotStore();
  readonly commands: Uint8Array[] = [];
  readonly keys: [name: string, value: Uint8Array][] = [];

  override storeLogs(logs: readonly Log[]): void {
    for (const { type, data } of logs) {
      if (type === LogType.LogCommand && data !== null) this.commands.push(Uint8Array.from(data));
    }
    super.storeLogs(logs);
  }

  override set(key: Uint8Array, value: Uint8Array): void {
    this.keys.push([utf8ToString(key), Uint8Array.from(value)]);
    super.set(key, value);
  }
}

type Endpoint = ChannelLike & { onmessage: ((event: { readonly data: unknown }) => void) | null };

/** A network that records every message. It runs on virtual time, with a frozen wall clock. */
export class TappedNetwork {
  readonly messages: ChannelMessage[] = [];
  readonly time = newVirtualClock();
  readonly clock: Clock = {
    monotonicMs: () => this.time.monotonicMs(),
    wallTime: () => new Timestamp(1_700_000_000, 0),
    setTimer: (delayMs, fire) => this.time.setTimer(delayMs, fire),
    afterIO: (resume) => this.time.afterIO(resume),
    nextTurn: (resume) => this.time.nextTurn(resume),
  };
  readonly #layers = new Map<string, MessageStreamLayer>();

  /** Opens a stream layer and connects it to all existing layers. */
  open(address: string): MessageStreamLayer {
    const layer = newMessageStreamLayer({ address, clock: this.clock });
    this.#layers.delete(address);
    for (const other of this.#layers.values()) {
      const near = this.#newEndpoint(() => far);
      const far: Endpoint = this.#newEndpoint(() => near);
      layer.connect(near);
      other.connect(far);
    }
    this.#layers.set(address, layer);
    return layer;
  }

  /** Waits for a condition. Throws after one minute of virtual time. */
  async until(isTrue: () => boolean): Promise<void> {
    for (let waitedMs = 0; !isTrue(); waitedMs += 10) {
      if (waitedMs > 60_000) throw new Error(`expected ${isTrue}`);
      await this.time.sleep(10);
    }
  }

  #newEndpoint(other: () => Endpoint): Endpoint {
    const postMessage = (data: ArrayBuffer): void => {
      this.messages.push(decodeMessage(data.slice(0), Number.POSITIVE_INFINITY));
      this.time.setTimer(1, () => other().onmessage?.({ data }));
    };
    return { onmessage: null, postMessage };
  }
}

/** An uncompressed backup. gzip takes real time, during which virtual time would race ahead. */
type CapturedBackup = Omit<Backup, 'state'> & { readonly state: Uint8Array };

const unused = () => Promise.reject(new Error('expected a store and a stream among the options'));

/** Like `startReplica`, but on a {@link TappedNetwork}. The default store is empty. */
export async function startTapped<M extends Machine, Others extends Record<string, Machine>>(
  network: TappedNetwork,
  options: Omit<AllReplicaOptions<M, Others>, 'cluster'> & { readonly id: string },
  store = new TappedStore(),
) {
  const backups: CapturedBackup[] = [];
  // Each incarnation gets its own seed.
  const random = seededRandom(options.id.charCodeAt(0) + network.time.monotonicMs());
  const platform: Platform = {
    isVoter: true,
    config: () => ({ clock: network.clock, random }),
    openStore: unused,
    openStream: unused,
    openDiscovery: unused,
    openRunner: openWithAdmin,
    newTransport: (config) => newNetworkTransportWithConfig({ ...config, clock: network.clock }),
    async *writeArchive(backup) {
      const state = await allBytes(backup.state);
      backups.push({ ...backup, state });
      yield state;
    },
  };
  const parts = { cluster: 'shop', store, stream: network.open(options.id), logger: silentLogger };
  return { replica: await assembleReplica({ ...options, ...parts }, platform), store, backups };
}
