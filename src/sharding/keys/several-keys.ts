/** Operations on keys that may be on several shards, for whoever has a coordinator. */
import type { Key } from "../../base/key.ts";
import { getOrCreate, pushTo } from "../../base/maps.ts";
import { META } from "../../cluster/slot-map.ts";
import { allEnded } from "../../engine/common/all-ended.ts";
import { Keyspace, shortened } from "../../models/keys/rows.ts";
import type { SessionNamespace } from "../../engine/common/session-namespace.ts";
import { databaseId } from "../../models/namespaces/databases.ts";
import type { StoredArea } from "../../shard/turns.ts";
import { Coordinator, notDone } from "../transactions/coordinator.ts";
import type { KeysUse } from "../transactions/coordinator.ts";
import type { LockRequest } from "../transactions/key-locks.ts";
import type { ListedSlice, SliceRequest } from "../transactions/key-operations.ts";
import { stripesOf } from "../transactions/lock-names.ts";
import type { Entries } from "../transactions/lock-names.ts";
import { notRun } from "../links/own-shard.ts";
import type { Placement } from "../../engine/layout/placement.ts";

/** What a transaction that changes events waits for at its beginning, when it runs again. */
export interface TopicNeeds {
  /** By shard: see BeginRequest.names. */
  readonly names: Map<number, StoredArea>;
  /** Resolves when its topics have stopped moving. */
  readonly ready: () => Promise<void>;
}

/** The keys and entries of a transaction, collected before it begins. */
export class KeyPlan {
  isWrite = false;
  readonly #coordinator: Coordinator;
  readonly #map: Placement;
  /** By shard and namespace. */
  readonly #keys = new Map<number, Map<number, Key[]>>();
  readonly #whole = new Set<number>();
  /** The stripes of ordered maps, by namespace. */
  readonly #stripes = new Map<number, Set<Key>>();
  #holdsMeta = false;
  #usesBuckets = false;
  #topics: TopicNeeds | undefined;

  constructor(coordinator: Coordinator) {
    this.#coordinator = coordinator;
    this.#map = coordinator.map;
  }

  get shards(): readonly number[] {
    return [...this.#keys.keys()];
  }

  addShard(shard: number): Map<number, Key[]> {
    return getOrCreate(this.#keys, shard, () => new Map<number, Key[]>());
  }

  /** `databases`: other numbered databases in which the same keys are used. */
  addKeys(namespaceId: number, keys: Iterable<Key>, databases: readonly number[] = []): this {
    for (const key of keys) {
      const ofShard = this.addShard(this.#coordinator.ownerOf(key));
      pushTo(ofShard, namespaceId, key);
      for (const each of databases) pushTo(ofShard, databaseId(namespaceId, each), key);
    }
    return this;
  }

  addEntries(namespaceId: number, entries: Entries): void {
    this.addShard(this.#map.ownerOfMap(namespaceId));
    const known = this.#stripes.get(namespaceId) ?? new Set();
    for (const name of stripesOf(namespaceId, entries)) known.add(name);
    this.#stripes.set(namespaceId, known);
  }

  addAll(shards: readonly number[] = this.#coordinator.map.shards): this {
    for (const shard of shards) {
      this.addShard(shard);
      this.#whole.add(shard);
    }
    return this;
  }

  /** It uses documents, which may be on any shard. */
  addBuckets(): void {
    for (const shard of this.#map.shards) this.addShard(shard);
    this.#usesBuckets = true;
  }

  addTopics(needs: TopicNeeds): void {
    this.#topics = needs;
    for (const shard of this.#map.shards) if (needs.names.has(shard)) this.addShard(shard);
  }

  /** Makes all other writes wait: on the meta shard, and where it uses documents. */
  holdMeta(): void {
    this.addShard(META);
    this.#holdsMeta = true;
  }

  /** Begins the transaction: see Coordinator.lock(). */
  async lock(purpose?: "exec"): Promise<boolean> {
    if (this.#topics !== undefined) await this.#topics.ready();
    const locks = new Map<number, LockRequest>();
    for (const [shard, namespaces] of this.#keys) {
      const names: Key[] = [];
      for (const [id, keys] of namespaces) {
        if (this.#map.isMoving) await this.#coordinator.fetch(shard, id, keys);
        const space = new Keyspace(id);
        for (const key of keys) names.push(space.header(key));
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
    const claimed = this.#usesBuckets ? map.shards : [];
    const names = this.#topics && { names: this.#topics.names };
    return this.#coordinator.lock(locks, { map, purpose, holdsMeta, claimed, ...names });
  }

  /** Runs work on these keys as one transaction, or as a part of the one that is open. */
  async atomically<T>(work: () => Promise<T>): Promise<T> {
    const coordinator = this.#coordinator;
    if (coordinator.isOpen) return work();
    let result: T;
    try {
      await this.lock();
      result = await work();
    } catch (error) {
      coordinator.rollback();
      throw notRun(notDone(error));
    }
    await coordinator.end();
    return result;
  }
}

/** What reaches keys on all shards: a coordinator, or for old reads the copies of a node. */
export type KeyCalls = Pick<Coordinator, "map" | "ownerOf" | "ownerOfMap" | "operate" | "fail">;

/** Runs work on these keys as one transaction. Copies have no moment in common. */
export function together<T>(
  calls: KeyCalls,
  { namespace, keys, isWrite }: Omit<KeysUse, "shard">,
  work: () => Promise<T>,
): Promise<T> {
  if (!(calls instanceof Coordinator)) return work();
  const plan = new KeyPlan(calls);
  const { session } = calls.branch;
  plan.isWrite = isWrite;
  if (keys === undefined) return plan.addAll().atomically(work);
  if (session.namespaceName !== namespace) session.useNamespace(namespace);
  return plan.addKeys(session.namespace.id, keys).atomically(work);
}

/**
 * Runs a part for the items of each shard, and resolves when all have ended. Some of them may have
 * written when another fails, so that ends the transaction.
 */
export async function byOwner<Item, Result>(
  coordinator: KeyCalls,
  { items, keyOf, isWrite }: { items: readonly Item[]; keyOf(item: Item): Key; isWrite: boolean },
  part: (shard: number, items: Item[]) => Promise<Result>,
): Promise<{ readonly items: readonly Item[]; readonly result: Result }[]> {
  const groups = new Map<number, Item[]>();
  for (const item of items) {
    const shard = coordinator.ownerOf(keyOf(item));
    pushTo(groups, shard, item);
  }
  const parts = [...groups].map(async ([shard, own]) => {
    return { items: own, result: await part(shard, own) };
  });
  return allEnded(parts).catch((error: unknown) => {
    if (isWrite && groups.size > 1) coordinator.fail(notDone(error));
    throw error;
  });
}

/** DEL and EXISTS. To be run atomically. */
export async function countOver(
  coordinator: KeyCalls,
  name: "delete" | "count",
  { namespace, keys }: { readonly namespace: string; readonly keys: readonly Key[] },
): Promise<number> {
  const isWrite = name === "delete";
  const items = { items: keys, keyOf: (key: Key) => key, isWrite };
  const parts = await byOwner(coordinator, items, (shard, own) => {
    return coordinator.operate({ shard, namespace, keys: own, isWrite }, name, own);
  });
  return parts.reduce((sum, { result }) => sum + result, 0);
}

/** The next keys of all shards, in the order of their places. */
export async function sliceOver(
  coordinator: KeyCalls,
  { name: namespace }: Pick<SessionNamespace, "name">,
  request: SliceRequest,
): Promise<ListedSlice> {
  const { shards, isMoving } = coordinator.map;
  const keys = isMoving ? undefined : [];
  const read = (): Promise<ListedSlice[]> => {
    const use = { namespace, keys, isWrite: false };
    return Promise.all(
      shards.map((shard) => coordinator.operate({ ...use, shard }, "slice", request)),
    );
  };
  // A key that moves meanwhile would be in none of them.
  const slices = await (isMoving
    ? together(coordinator, { namespace, keys, isWrite: false }, read)
    : read());
  const [horizon] = slices.flatMap(({ next }) => next ?? []).sort();
  const placed = slices
    .flatMap((slice) => slice.keys.map((listed) => ({ listed, place: shortened(listed.key) })))
    .filter(({ place }) => horizon === undefined || place < horizon)
    .sort((a, b) => (a.place < b.place ? -1 : 1));
  const taken = placed.slice(0, request.limit).map(({ listed }) => listed);
  return { keys: taken, next: placed[request.limit]?.place ?? horizon };
}
