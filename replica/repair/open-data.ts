import type { Logger } from '../../internal/log/logger.ts';
import { type Damage, findDamage, saysDamaged } from '../../raft/check-stores.ts';
import type { Config } from '../../raft/config.ts';
import { votersOf } from '../../raft/configuration.ts';
import { asError } from '../../raft/errors.ts';
import { IDENTITY, readRecord } from '../../raft/ports/stable.ts';
import { VersionRecord } from '../commands/version-record.ts';
import type { PhaseSettings } from '../membership/phase-types.ts';
import type { ReplicaStore } from '../options.ts';

/** How a platform puts damaged data out of the way. */
export interface DamagedData {
  /** Finishes a move that a crash has interrupted. True if data was ever moved aside here. */
  finishMove(): Promise<boolean>;
  /** Moves the data of the closed store aside, in place of any older copy. Returns where to. */
  moveAside(): Promise<string>;
}

/** What a replica needs to repair itself. */
export interface Repair extends Partial<Pick<PhaseSettings, 'damage' | 'wasDamaged'>> {
  /** Moves the damaged data aside, and opens empty stores. */
  readonly clear?: () => Promise<void>;
}

/** What {@link openData} needs. */
export interface OpenDataOptions {
  /** `null` if the data cannot be moved: then damage fails the start. */
  readonly damagedData: DamagedData | null;
  readonly open: () => Promise<ReplicaStore>;
  readonly config: Config;
  /** Its options name no other replica, and no way to find one. */
  readonly isAlone: boolean;
  readonly logger: Logger;
}

/**
 * Opens the store of a replica, and looks for damage before a state machine gets any of its data.
 * With damage, the store must not be used until `repair.clear` has resolved. Rejects with the error
 * of the store if there is no other voter that could repair this replica.
 */
export async function openData(
  options: OpenDataOptions,
): Promise<{ readonly store: ReplicaStore; readonly repair: Repair }> {
  const { damagedData, open, config, isAlone, logger } = options;
  if (damagedData === null) return { store: await open(), repair: {} };
  const wasDamaged = await damagedData.finishMove();
  const opened = await openIntact(options);
  if ('store' in opened) return { store: opened.store, repair: { wasDamaged } };
  const { error, configuration, clusterID } = opened;
  const isOnlyVoter =
    configuration === null
      ? isAlone
      : votersOf(configuration).length === 1 && votersOf(configuration)[0]?.id === config.localID;
  if (isOnlyVoter) throw error;
  logger.error({ error }, 'the data of this replica is damaged: asking the leader to remove it');
  let empty: ReplicaStore | null = null;
  const clear = async (): Promise<void> => {
    const path = await damagedData.moveAside();
    logger.warn({ path }, 'this replica is removed, and has moved its damaged data aside');
    empty = await open();
  };
  const members = configuration?.servers.map(({ address }) => address) ?? [];
  const snapshots = standIn(() => empty?.snapshots);
  const store = standIn<ReplicaStore>(() => empty, { snapshots });
  return { store, repair: { damage: { error, members, clusterID }, clear } };
}

/** Opens the store; closes it again if it is damaged. */
async function openIntact({
  open,
  config,
}: OpenDataOptions): Promise<
  { readonly store: ReplicaStore } | (Damage & { readonly clusterID: string })
> {
  let store: ReplicaStore | null = null;
  let clusterID = '';
  let damage: Damage | null;
  try {
    store = await open();
    ({ clusterID } = await readRecord(store, IDENTITY));
    damage = await findDamage(config, store, store.snapshots);
    if (damage === null) {
      await new VersionRecord(store).load();
      return { store };
    }
  } catch (error) {
    damage = { error: asError(error), configuration: null };
  }
  await store?.close?.();
  if (!saysDamaged(damage.error)) throw damage.error;
  return { ...damage, clusterID };
}

/** Stands for an object that is opened later. Until then it has only the properties of `fixed`. */
function standIn<T extends object>(opened: () => T | null | undefined, fixed: Partial<T> = {}): T {
  return new Proxy(fixed as T, {
    has: (_, key) => key in fixed || key in (opened() ?? {}),
    get(_, key) {
      const owner = key in fixed ? fixed : (opened() ?? {});
      const value: unknown = Reflect.get(owner, key);
      return typeof value === 'function' ? value.bind(owner) : value;
    },
  });
}
