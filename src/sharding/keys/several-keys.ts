/** Runs operations on keys that may be on several shards, through a coordinator. */
import { hashSlotOfLatin1 } from "../../base/crc16.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate, pushToMapList } from "../../base/maps.ts";
import { finishSteps, forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { Keyspace, shortenLongName } from "../../models/keys/rows.ts";
import type { SessionNamespace } from "../../engine/common/session-namespace.ts";
import { numberedDatabaseId } from "../../models/namespaces/databases.ts";
import { isInternalError } from "../../shard/operation.ts";
import type { StoredKeyRangeSet } from "../../shard/retry-priorities.ts";
import { CrossShardCoordinator } from "../transactions/coordinator.ts";
import type { ShardKeyUsage } from "../transactions/coordinator.ts";
import type { KeyLockRequest } from "../locks/key-locks.ts";
import type { KeyListSlice, KeyListSliceRequest } from "../transactions/key-operations.ts";
import { orderedMapLockStripes } from "../locks/lock-names.ts";
import type { OrderedMapEntryKeys } from "../locks/lock-names.ts";
import {
  convertUnknownOutcomeToAbort,
  convertAbortToNotRunError,
  isAbortedByNamespaceChange,
} from "../links/local-shard.ts";
import type { ShardPlacement } from "../../engine/layout/placement.ts";

/** The keys or rows in one call, which holds the thread of their shard. */
export const CALL_ITEMS_MAX = 2_000;

/** The attempts of a command whose namespace keeps being replaced. */
const NAMESPACE_TRIES_MAX = 100;

/** The conditions that a transaction which changes events waits for before it is retried. */
export interface TopicLockRequest {
  /**
   * The names of the topic locks that the retry takes when it begins, by shard. See
   * BranchBeginRequest.names.
   */
  readonly names: Map<number, StoredKeyRangeSet>;
  /** Resolves when the transaction's topics have stopped moving. */
  readonly ready: () => Promise<void>;
}

/** Collects the keys and ordered map entries that a transaction locks when it begins. */
export class LockPlan {
  isWrite = false;
  readonly #coordinator: CrossShardCoordinator;
  readonly #map: ShardPlacement;
  /** The keys to lock, by shard and namespace id. */
  readonly #keys = new Map<number, Map<number, Key[]>>();
  readonly #whole = new Set<number>();
  /** The lock names that cover the entries of ordered maps (see lock-names.ts), by namespace id. */
  readonly #stripes = new Map<number, Set<Key>>();
  #holdsMeta = false;
  readonly #bucketShards = new Set<number>();
  #topics: TopicLockRequest | undefined;

  constructor(coordinator: CrossShardCoordinator) {
    this.#coordinator = coordinator;
    this.#map = coordinator.map;
  }

  get shards(): readonly number[] {
    return [...this.#keys.keys()];
  }

  addShard(shard: number): Map<number, Key[]> {
    return getOrCreate(this.#keys, shard, () => new Map<number, Key[]>());
  }

  /** Adds keys to the plan. The same keys are also locked in the numbered `databases`. */
  addKeys(namespaceId: number, keys: Iterable<Key>, databases: readonly number[] = []): this {
    return finishSteps(this.addKeysInSteps(namespaceId, keys, databases));
  }

  *addKeysInSteps(
    namespaceId: number,
    keys: Iterable<Key>,
    databases: readonly number[] = [],
  ): Steps<this> {
    yield* forEachInSteps(keys, (key) => {
      const shardKeys = this.addShard(this.#map.ownerOf(hashSlotOfLatin1(key)));
      pushToMapList(shardKeys, namespaceId, key);
      for (const each of databases)
        pushToMapList(shardKeys, numberedDatabaseId(namespaceId, each), key);
      return key.length;
    });
    return this;
  }

  addEntries(namespaceId: number, entries: OrderedMapEntryKeys): void {
    this.addShard(this.#map.ownerOfMap(namespaceId));
    const known = this.#stripes.get(namespaceId) ?? new Set();
    for (const name of orderedMapLockStripes(namespaceId, entries)) known.add(name);
    this.#stripes.set(namespaceId, known);
  }

  addAll(shards: readonly number[] = this.#coordinator.map.shards): this {
    for (const shard of shards) {
      this.addShard(shard);
      this.#whole.add(shard);
    }
    return this;
  }

  /**
   * Declares that the transaction uses documents, by default only on the shards that have buckets
   * of the session's namespace. It restarts if it needs another shard.
   */
  addBuckets(isAnywhere = false): void {
    const own = this.#coordinator.documentShards;
    for (const shard of this.#map.shards) {
      if (!isAnywhere && shard !== META_SHARD && !own.has(shard)) continue;
      this.addShard(shard);
      this.#bucketShards.add(shard);
    }
  }

  addTopics(needs: TopicLockRequest): void {
    this.#topics = needs;
    for (const shard of this.#map.shards) if (needs.names.has(shard)) this.addShard(shard);
  }

  /**
   * Makes the transaction block all other writes on the meta shard, and on the shards where it uses
   * documents.
   */
  holdMeta(): void {
    this.addShard(META_SHARD);
    this.#holdsMeta = true;
  }

  /**
   * Begins the transaction and takes the planned locks. For an EXEC, it returns whether a watched
   * key has changed. See CrossShardCoordinator.lock().
   */
  async lock(purpose?: "exec"): Promise<boolean> {
    if (this.#topics !== undefined) await this.#topics.ready();
    const locks = new Map<number, KeyLockRequest>();
    for (const [shard, namespaces] of this.#keys) {
      const names: Key[] = [];
      for (const [id, keys] of namespaces) {
        const space = new Keyspace(id);
        for (let done = 0; done < keys.length; done += CALL_ITEMS_MAX) {
          if (done > 0) await this.#coordinator.pause();
          const some = keys.slice(done, done + CALL_ITEMS_MAX);
          if (this.#map.isMoving) await this.#coordinator.fetch(shard, id, some);
          for (const key of some) names.push(space.header(key));
        }
      }
      for (const [id, stripes] of this.#stripes) {
        if (this.#map.ownerOfMap(id) !== shard) continue;
        if (this.#map.sourceOfMap(id) !== undefined) await this.#coordinator.fetchMap(shard, id);
        names.push(...stripes);
      }
      locks.set(shard, {
        names: this.#whole.has(shard) ? undefined : names,
        isWrite: this.isWrite,
      });
    }
    const map = this.#map;
    const holdsMeta = this.#holdsMeta;
    const claimed = [...this.#bucketShards];
    const names = this.#topics && { names: this.#topics.names };
    return this.#coordinator.lock(locks, { map, purpose, holdsMeta, claimed, ...names });
  }

  /**
   * Runs `work` in a transaction that locks the planned keys, or in the open transaction if there
   * is one.
   */
  async atomically<T>(work: () => Promise<T>): Promise<T> {
    const coordinator = this.#coordinator;
    if (coordinator.isOpen) return work();
    let result: T;
    try {
      await this.lock();
      result = await work();
    } catch (error) {
      coordinator.rollback();
      throw convertAbortToNotRunError(convertUnknownOutcomeToAbort(error));
    }
    await coordinator.end();
    return result;
  }
}

/**
 * Repeats `attempt`, which must plan its locks anew, if another namespace has taken the name of the
 * client's namespace. An open transaction is repeated by its owner instead.
 */
export async function repeatAfterNamespaceChange<T>(
  coordinator: CrossShardCoordinator,
  attempt: () => Promise<T>,
): Promise<T> {
  for (let left = coordinator.isOpen ? 1 : NAMESPACE_TRIES_MAX; ;) {
    try {
      return await attempt();
    } catch (error) {
      if (--left === 0 || !isAbortedByNamespaceChange(error)) throw error;
    }
  }
}

/**
 * Runs a long read on one snapshot of all shards, so that writers need not wait for its locks.
 * Returns undefined if the caller must take them after all, which also reports a lasting error.
 */
export async function tryReadOnSnapshot<T>(
  coordinator: CrossShardCoordinator,
  read: (shards: readonly number[]) => Promise<T>,
): Promise<T | undefined> {
  // The snapshots could miss a key that is being moved to another shard.
  if (coordinator.isOpen || coordinator.map.isMoving) return undefined;
  try {
    await coordinator.begin(false, "all");
    if (coordinator.map.isMoving) return undefined;
    const result = await read(coordinator.map.shards);
    await coordinator.end();
    return result;
  } catch (error) {
    if (isInternalError(error)) throw error;
    return undefined;
  } finally {
    coordinator.rollback();
  }
}

/**
 * Access to the keys of all shards, through a coordinator or, for stale reads, through a node's
 * replicas.
 */
export type CrossShardKeyClient = Pick<
  CrossShardCoordinator,
  "map" | "ownerOf" | "ownerOfMap" | "operate" | "fail"
>;

/**
 * Runs `work` in a transaction that locks the keys. Stale reads run without one, because replicas
 * have no common snapshot.
 */
export async function withKeysLocked<T>(
  calls: CrossShardKeyClient,
  { namespace, keys, isWrite }: Omit<ShardKeyUsage, "shard">,
  work: () => Promise<T>,
): Promise<T> {
  if (!(calls instanceof CrossShardCoordinator)) return work();
  return repeatAfterNamespaceChange(calls, async () => {
    const plan = new LockPlan(calls);
    const { session } = calls.branch;
    plan.isWrite = isWrite;
    if (keys === undefined) return plan.addAll().atomically(work);
    if (session.namespaceName !== namespace) session.useNamespace(namespace);
    const { id } = session.namespace;
    if (calls.isOpen) return work();
    const planned = calls.inSlices(plan.addKeysInSteps(id, keys));
    if (planned instanceof Promise) await planned;
    return plan.atomically(work);
  });
}

export interface PerShardItems<Item> {
  readonly items: readonly Item[];
  keyOf(item: Item): Key;
  readonly isWrite: boolean;
  /**
   * The coordinator, if the items may be sent in several calls with pauses. It must have an open
   * transaction that receives no other call meanwhile.
   */
  readonly pausing?: Pick<CrossShardCoordinator, "pause" | "inSlices"> | undefined;
}

/**
 * Groups the items by shard, calls `part` for each group, and waits for all calls. A failed write
 * in several calls aborts the transaction, because other calls may already have written.
 */
export async function runPerShard<Item, Result>(
  coordinator: CrossShardKeyClient,
  { items, keyOf, isWrite, pausing }: PerShardItems<Item>,
  part: (shard: number, items: Item[]) => Promise<Result>,
): Promise<{ readonly items: readonly Item[]; readonly result: Result }[]> {
  const groups = new Map<number, Item[]>();
  const grouping = forEachInSteps(items, (item) => {
    const key = keyOf(item);
    pushToMapList(groups, coordinator.ownerOf(key), item);
    return key.length;
  });
  const grouped = pausing === undefined ? finishSteps(grouping) : pausing.inSlices(grouping);
  if (grouped !== undefined) await grouped;
  const callItems = pausing === undefined ? items.length : CALL_ITEMS_MAX;
  const parts = [...groups].map(async ([shard, all]) => {
    const results = [];
    for (let done = 0; done < all.length; done += callItems) {
      if (done > 0) await pausing?.pause();
      const own = all.slice(done, done + callItems);
      results.push({ items: own, result: await part(shard, own) });
    }
    return results;
  });
  try {
    return (await allSettledOrThrow(parts)).flat();
  } catch (error) {
    if (isWrite && (groups.size > 1 || items.length > callItems))
      coordinator.fail(convertUnknownOutcomeToAbort(error));
    throw error;
  }
}

interface CountedKeys extends Pick<PerShardItems<Key>, "pausing"> {
  readonly namespace: string;
  readonly keys: readonly Key[];
}

/**
 * Runs DEL or EXISTS on the keys' shards and sums the counts. The caller must provide the
 * transaction.
 */
export async function deleteOrCountAcrossShards(
  coordinator: CrossShardKeyClient,
  name: "delete" | "count",
  { namespace, keys, pausing }: CountedKeys,
): Promise<number> {
  const isWrite = name === "delete";
  const items = { items: keys, keyOf: (key: Key) => key, isWrite, pausing };
  const parts = await runPerShard(coordinator, items, (shard, own) => {
    return coordinator.operate({ shard, namespace, keys: own, isWrite }, name, own);
  });
  return parts.reduce((sum, { result }) => sum + result, 0);
}

/** Returns the next slice of keys from all shards, merged in storage order. */
export async function listKeysAcrossShards(
  coordinator: CrossShardKeyClient,
  { name: namespace }: Pick<SessionNamespace, "name">,
  request: KeyListSliceRequest,
): Promise<KeyListSlice> {
  const { shards, isMoving } = coordinator.map;
  const keys = isMoving ? undefined : [];
  const read = (): Promise<KeyListSlice[]> => {
    const use = { namespace, keys, isWrite: false };
    return Promise.all(
      shards.map((shard) => coordinator.operate({ ...use, shard }, "slice", request)),
    );
  };
  // While hash slots move, lock all shards. Otherwise a key that moves between the reads could be
  // missed.
  const slices = await (isMoving
    ? withKeysLocked(coordinator, { namespace, keys, isWrite: false }, read)
    : read());
  const [horizon] = slices.flatMap(({ next }) => next ?? []).sort();
  const placed = slices
    .flatMap((slice) =>
      slice.keys.map((listed) => ({ listed, place: shortenLongName(listed.key) })),
    )
    .filter(({ place }) => horizon === undefined || place < horizon)
    .sort((a, b) => (a.place < b.place ? -1 : 1));
  const taken = placed.slice(0, request.limit).map(({ listed }) => listed);
  return { keys: taken, next: placed[request.limit]?.place ?? horizon };
}
