/**
 * Describes buckets to the placer, and checks requests to move them. It runs on the meta shard. A
 * divided bucket is on all shards that own hash slots, and is redistributed when they change.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import {
  canBucketChangeShards,
  checkBucketShardLayout,
} from "../../models/documents/placement-rules.ts";
import { isOnlyOnShard, placementOf } from "../../models/documents/placement.ts";
import type { BucketShardLayout } from "../../models/documents/placement.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import type {
  Destination,
  ItemFilter,
  ItemName,
  ItemUsage,
  LocatedItem,
  MeasuredItem,
  MoveOptions,
  PlacedItem,
  PlacedModel,
} from "../placement/placed-model.ts";
import type { PlacementServices } from "../placement/placement-services.ts";
import type { BucketName } from "./bucket-layout-index.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";
import type { HistoryPlacer } from "./history-placer.ts";
import { cancelBucketMoves, moveBucket } from "./move-bucket.ts";
import type { BucketMoveDependencies } from "./move-bucket.ts";

/** The size of the largest bucket that the balancer moves. A move needs space for a second copy. */
const BALANCED_BYTES_MAX = 1024 ** 3;
/** The number of definitions that a measurement decodes in a slice, in a few milliseconds. */
export const MEASURED_BUCKETS_PER_SLICE = 500;

type Host = BucketMoveDependencies & PlacementServices & { readonly historyPlacer: HistoryPlacer };

export class MovableBuckets implements PlacedModel {
  readonly kind = "bucket";
  readonly loaded: Promise<void>;
  readonly #host: Host;
  /** Resolves when the copies of the moves that a restart has interrupted are dropped. */
  readonly #cleanedUp: Promise<void>;

  constructor(host: Host) {
    this.#host = host;
    // If loading fails, the process does not start.
    this.loaded = host.catalog.loaded.catch(() => new Promise(() => {}));
    this.#cleanedUp = this.loaded.then(() => this.#restartMoves());
    host.itemPlacer.register(this);
    host.routes.onChange(() => this.#redistribute());
    host.links.onUp(() => this.#redistribute());
  }

  get buckets(): readonly Bucket[] {
    return [...this.#host.parts.buckets.catalog.list(this.#host.shard.tip)];
  }

  /** Moves the whole bucket to one shard. Throws synchronously if the request is invalid. */
  place(name: BucketName, shard: number): Promise<void> {
    return this.#request(name, this.#layoutOf({ shard }));
  }

  /** Divides the bucket over all shards. Throws synchronously if the request is invalid. */
  divide(name: BucketName, key: BsonDocument): Promise<void> {
    return this.#request(name, { key, shards: this.#owners });
  }

  /** Sends a new bucket to its home, unless it was created there. */
  created(created: Bucket): void {
    const { itemPlacer, loadBalancer } = this.#host;
    if (loadBalancer.homeOf(created.namespaceId) === META_SHARD) return;
    const bucket = this.#named(created);
    if (bucket?.id !== created.id || bucket.placement || !canBucketChangeShards(bucket)) return;
    const shard = itemPlacer.shardForNew(bucket.namespaceId);
    if (shard === META_SHARD) return;
    void itemPlacer.moveNew(itemOf(bucket), shard);
  }

  *list(isWanted: ItemFilter): Iterable<ItemName> {
    const { layouts } = this.#host.catalog;
    for (const { namespaceId, name, uuid } of layouts.select(() => true, isWanted))
      yield { kind: "bucket", namespaceId, name, id: uuid };
  }

  *scan(): Iterable<LocatedItem> {
    for (const { namespaceId, name, uuid, layout } of this.#host.catalog.layouts.all()) {
      const { shards, isDivided } = layout;
      yield { kind: "bucket", namespaceId, name, id: uuid, shards, isDivided };
    }
  }

  find(name: ItemName): PlacedItem | undefined {
    const bucket = this.#find(name);
    return bucket && itemOf(bucket);
  }

  async move(name: ItemName, to: Destination, options: MoveOptions): Promise<void> {
    await this.#cleanedUp;
    // The shards can change while a bucket is being divided.
    while (!this.#host.links.isClosed) {
      const bucket = this.#find(name);
      const layout = this.#layoutOf(to);
      if (bucket === undefined || isSameLayout(placementOf(bucket), layout)) return;
      await moveBucket(this.#host, bucket, { ...options, layout });
      if ("shard" in to) return;
    }
  }

  withoutShard(item: PlacedItem): Destination {
    return destinationOf(placementOf(must(this.#find(item))));
  }

  idle(): Promise<void> {
    return this.#cleanedUp;
  }

  evacuated(): Promise<void> {
    return this.#host.historyPlacer.evacuate();
  }

  async measure(usages: ReadonlyMap<number, ItemUsage>, seconds: number): Promise<MeasuredItem[]> {
    if (usages.size === 0) return [];
    const measured = new Map<number, MeasuredItem>();
    await forEachBucketInSlices(this.#host, (bucket) => {
      const usage = usages.get(bucket.id);
      if (usage === undefined) return;
      const item = itemOf(bucket);
      const isBuilding = bucket.indexes.some(({ state }) => state === "building");
      const units = item.shards.map((shard) => ({
        id: `bucket ${item.id}`,
        shard,
        load: usage.operations / seconds / item.shards.length,
        mayMove: () => !item.isDivided && !usage.isLarge && !isBuilding && item.canLeaveMeta(),
        move: (to: number) => this.#host.itemPlacer.move(item, { shard: to }, false),
      }));
      measured.set(bucket.id, { item, units, usage });
    });
    return [...measured.values()];
  }

  async #restartMoves(): Promise<void> {
    const { catalog, links } = this.#host;
    if (links.isClosed) return;
    // Release 0.2.0 stores a move only in the bucket's definition.
    for (const name of catalog.layouts.select(({ isMoving }) => isMoving)) {
      const bucket = must(this.#named(name));
      this.#queueOnce(bucket, must(bucket.placement?.move));
    }
    await cancelBucketMoves(this.#host);
  }

  get #owners(): readonly number[] {
    const owners = this.#host.owners();
    return owners.length === 0 ? [META_SHARD] : owners;
  }

  #layoutOf(to: Destination): BucketShardLayout {
    if ("key" in to) return { key: new Map(to.key), shards: this.#owners };
    const shards = [...new Set([META_SHARD, ...this.#owners])];
    if (shards.includes(to.shard)) return { shards: [to.shard] };
    const text = `Shard must be one of ${shards.join(", ")}: got ${to.shard}`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }

  #request(name: BucketName, layout: BucketShardLayout): Promise<void> {
    const { itemPlacer, links } = this.#host;
    const bucket = this.#named(name);
    if (bucket === undefined) throw new CronosError("NOT_FOUND", `No bucket '${name.name}'`);
    const item = itemOf(bucket);
    itemPlacer.problem = undefined;
    if (!itemPlacer.mayMove(item) && isSameLayout(placementOf(bucket), layout))
      return Promise.resolve();
    links.requireSupport(
      "bucketPlacement",
      `${layout.key ? "divide" : "move"} bucket '${name.name}'`,
    );
    checkBucketShardLayout(bucket, layout);
    return itemPlacer.move(item, destinationOf(layout));
  }

  #redistribute(): void {
    const owners = String(this.#owners);
    const outdated = this.#host.catalog.layouts.select(({ isDivided, shards }) => {
      return isDivided && String(shards) !== owners;
    });
    for (const name of outdated) {
      const bucket = this.#named(name);
      if (bucket !== undefined) this.#queueOnce(bucket, placementOf(bucket));
    }
  }

  #queueOnce(bucket: Bucket, layout: BucketShardLayout): void {
    const { itemPlacer } = this.#host;
    if (itemPlacer.isQueued(itemOf(bucket))) return;
    itemPlacer.move(itemOf(bucket), destinationOf(layout)).catch(() => {});
  }

  /** Also finds a bucket that was renamed since its move was queued. */
  #find({ id }: ItemName): Bucket | undefined {
    const name = this.#host.catalog.layouts.find(id);
    return name && this.#named(name);
  }

  #named({ namespaceId, name }: BucketName): Bucket | undefined {
    return this.#host.parts.buckets.catalog.find(this.#host.shard.tip, namespaceId, name);
  }
}

/** Marks this shard's large buckets. Even an idle one keeps the balancer from moving its namespace. */
export function reportLargeBuckets(
  host: DocumentShardDependencies & PlacementServices,
): Promise<void> {
  const { shard, links, loads } = host;
  return forEachBucketInSlices(host, (bucket) => {
    if (!isOnlyOnShard(bucket, links.own)) return;
    if (readBucketTotals(shard.tip, bucket.id).bytes > BALANCED_BYTES_MAX)
      loads.of("bucket", bucket.id).isLarge = true;
  });
}

/**
 * Visits the buckets of all namespaces for a round of the balancer. A bucket that is renamed during
 * a pause may be missed, or visited twice.
 */
async function forEachBucketInSlices(
  { parts, shard, links, clock }: DocumentShardDependencies,
  visit: (bucket: Bucket) => void,
): Promise<void> {
  for (let last: Bucket | undefined; !links.isClosed;) {
    const page = parts.buckets.catalog.page(shard.tip, last, MEASURED_BUCKETS_PER_SLICE);
    for (const bucket of page) visit(bucket);
    if (page.length < MEASURED_BUCKETS_PER_SLICE) return;
    last = page.at(-1);
    await nextUpkeepSlice(clock, "measuring the load of buckets");
  }
}

function itemOf(bucket: Bucket): PlacedItem {
  const { namespaceId, name, uuid } = bucket;
  const { shards, key } = placementOf(bucket);
  const canLeaveMeta = (): boolean => canBucketChangeShards(bucket);
  const id = uuid.toString("hex");
  return {
    kind: "bucket",
    namespaceId,
    name,
    id,
    shards,
    isDivided: key !== undefined,
    canLeaveMeta,
  };
}

function destinationOf({ key, shards }: BucketShardLayout): Destination {
  if (key === undefined) return { shard: must(shards[0]) };
  return { key: Array.from(key, ([path, kind]) => [path, kind === "hashed" ? kind : 1]) };
}

function isSameLayout(a: BucketShardLayout, b: BucketShardLayout): boolean {
  const textOf = ({ shards, key }: BucketShardLayout) =>
    JSON.stringify([shards, [...(key?.keys() ?? [])]]);
  return textOf(a) === textOf(b);
}
